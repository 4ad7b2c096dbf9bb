# Serai on the kind of host that most users have: Linux 6.12 with systemd and cgroup v2 alone, in a guest.

V2_ACCEL ?= $(GUEST_ACCEL)
V2_SECONDS ?= 3600
IN_GUEST = ACCEL=$(V2_ACCEL) GUEST_SECONDS=$(V2_SECONDS) Tests/Support/QemuGuest/run.sh

# The small kernel is unpacked sooner. The whole one has more that a task could misuse, and RDMA in software.
SMALL_KERNEL := $(HOSTS_FOLDER)/trixie-linux-image-cloud-amd64
WHOLE_KERNEL := $(HOSTS_FOLDER)/trixie-linux-image-amd64
$(SMALL_KERNEL) $(WHOLE_KERNEL): | packages-cgroups
	Tests/Support/QemuGuest/kernel.sh $@ trixie amd64 $(patsubst trixie-%,%,$(@F))

# --- In CI

CGROUP_GUEST_PACKAGES := python3 busybox-static default-jre-headless iptables libmicrohttpd12 libarchive13 libcurl3-gnutls libyaml-0-2
PACKAGES.cgroups := $(CGROUP_GUEST_PACKAGES) default-jdk-headless qemu-system-x86 systemd dbus kmod iproute2 procps cpio \
  e2fsprogs xz-utils
CGROUP_GUEST_FILES := $(addprefix $(DEBUG_FOLDER)/,serai serai-supervisor) $(HOSTS_FOLDER)/classes Tests/Hosts/Kernels/guest debian/common

test-cgroups: packages-cgroups build-tests $(SMALL_KERNEL) ## exec, java and container tasks through all that touches a cgroup, in a guest with cgroup v2; as root
	javac -d $(HOSTS_FOLDER)/classes Tests/Hosts/Kernels/guest/Sleeper.java
	GUEST_PACKAGES='$(CGROUP_GUEST_PACKAGES)' GUEST_FILES='$(CGROUP_GUEST_FILES)' $(IN_GUEST) $(SMALL_KERNEL) $(HOSTS_FOLDER)/$@.log \
	  python3 -u Tests/Hosts/Kernels/guest/cgroups.py $(DEBUG_FOLDER) $(HOSTS_FOLDER)/classes

# --- In `make test-long`: regular suites, in parts that each get a guest of their own

V2_SUITES.exec := HelloJobTests LaunchTests TaskOptionsTests IsolationJobTests IsolationOptionsTests JavaJobTests ExecSessionTests
V2_SUITES.containers := ContainerJobTests ContainerGateTests ContainerMountTests UserNamespaceJobTests GVisorTests
V2_SUITES.limits := KernelLimitTests SoftLimitTests ResizeTests EphemeralDiskTests ProjectQuotaIsolationTests ProjectDiskIsolationTests
V2_SUITES.networks := BridgeJobTests CNIJobTests HostPortJobTests ContainerNetworkTests NetworkPolicyTests TaskDNSTests
V2_SUITES.volumes := $(addprefix IntegrationTests.,VolumeTests DynamicHostVolumeTests VolumeArchiveTests CSITests)
V2_SUITES.restarts := $(addprefix IntegrationTests.,AgentLifeTests CrashTests RecoveryTests StartPhaseTests OrphanTests)
V2_SUITES.strict := StrictIsolationTests IsolationMatrixTests
V2_SUITES.attempts := $(addprefix SupervisorTests.,AttemptTests ViewTests)
V2_SUITES.hogs := $(addprefix SupervisorTests.,HogTests RaceTests CycleTests)
V2_NAMED_SUITES := $(foreach list,$(filter V2_SUITES.%,$(.VARIABLES)),$($(list)))
# The part `rest` is what this matches and no other part names.
V2_FILTER ?= ^(IsolationTests|SupervisorTests|LinuxTests)[.]
# These only compute, so a guest would add nothing but its slowness.
V2_PURE_SUITES := SupervisorTests.WireTests
V2_ALL_PARTS := $(sort $(patsubst V2_SUITES.%,%,$(filter V2_SUITES.%,$(.VARIABLES)))) rest
# Names of parts, or of suites.
V2_PARTS ?= $(V2_ALL_PARTS)

V2_BUNDLE ?= $(TEST_BUNDLE)
PACKAGES.v2 := $(PACKAGES.integration) $(PACKAGES.cgroups) ibverbs-providers postgresql
# The optimised programs are much cheaper to emulate than the debug build.
V2_PROGRAM_FOLDER = $(abspath $(or $(SERAI_PROGRAMS),$(RELEASE_FOLDER)))
V2_PROGRAMS = $(addprefix $(V2_PROGRAM_FOLDER)/,$(PROGRAM_NAMES))
V2_FILES = $(V2_BUNDLE) $(V2_PROGRAMS) $(BUILD)/registry $(BUILD)/vault Tests docs debian
v2_selection = $(if $(filter rest,$(1)),--only '$(V2_FILTER)' --skip '$(call any_of,$(V2_NAMED_SUITES) $(V2_PURE_SUITES))',\
  --only '$(call any_of,$(or $(V2_SUITES.$(1)),$(1)))')

# The RDMA adapter is only in the guest's own network namespace, in which `--alone` runs a suite.
# The other suites of a target share one process, because each start of the test bundle takes half a minute to emulate.
v2_run = @export GUEST_PACKAGES='$(filter-out $(UI_PACKAGES) qemu-%,$(PACKAGES.v2))' GUEST_FILES='$(V2_FILES)' GUEST_AUDIT=1; failed=; \
  $(foreach part,$(1),$(IN_GUEST) $(WHOLE_KERNEL) '$(HOSTS_FOLDER)/v2-$(part).log' \
    env SERAI_PROGRAMS=$(V2_PROGRAM_FOLDER) Tests/Support/QemuGuest/suites.sh \
    $(V2_BUNDLE) $(call v2_selection,$(part)) --alone $(EXCLUSIVE_SUITES) SupervisorTests.LockedMemoryTests \
    || failed+=' $(part)';) \
  [ -z "$$failed" ] || { echo "failed:$$failed"; exit 1; }

long.v2.about = the tests of drivers, limits, networks, volumes, restarts and isolation in guests with cgroup v2, for each of V2_PARTS
long.v2.needs = packages-v2 build-tests $(if $(SERAI_PROGRAMS),,release) $(WHOLE_KERNEL) $(BUILD)/registry $(BUILD)/vault
long.v2.run = $(call v2_run,$(V2_PARTS))

# Each part is an entry too, so that `make test-long` can resume between them.
define v2_entry
long.v2-$(1).about = that part of v2
long.v2-$(1).needs = $$(long.v2.needs)
long.v2-$(1).run = $$(call v2_run,$(1))
endef
$(foreach part,$(V2_ALL_PARTS),$(eval $(call v2_entry,$(part))))
