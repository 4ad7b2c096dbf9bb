# The Terraform example and the far client, as root. Terraform and its AWS provider come from conda-forge unless TERRAFORM and
# TERRAFORM_PLUGINS name them. Needs no KVM (GUEST_ACCEL=kvm uses it).
TERRAFORM ?= $(BUILD)/terraform/bin/terraform
TERRAFORM_PLUGINS ?= $(BUILD)/terraform/plugins
FAR_SECONDS ?= 300

.PHONY: test-terraform test-far

$(BUILD)/terraform/bin/terraform:
	@$(call conda_create,$(BUILD)/terraform,terraform terraform-provider-aws)

test-terraform: deb $(TERRAFORM) $(MOTO) ## apply docs/examples/terraform-aws on moto, and boot a server and a client from its user data; as root
	@$(MAKE) --no-print-directory setup PACKAGES='qemu-system-x86 mmdebstrap e2fsprogs openssh-client'
	Tests/Hosts/Cloud/make-root.sh $(DEB) $(BUILD)/guest/cloud-root
	unshare --net Tests/Hosts/Cloud/deploy.py --terraform $(TERRAFORM) --plugins $(TERRAFORM_PLUGINS) --package $(DEB) \
	  --root $(BUILD)/guest/cloud-root --accel $(GUEST_ACCEL) --logs $(BUILD)/guest

test-far: setup ## a client behind 150 ms of delay each way and 1 % loss, for FAR_SECONDS; as root
	$(SWIFT) build --build-tests
	SERAI_FAR_SECONDS=$(FAR_SECONDS) $(SWIFT) test --skip-build --no-parallel --filter FarClientTests
