# What the GPU tests compare with. It is NVIDIA's, so it is downloaded and never committed: nvml.h and the Python bindings
# from PyPI, and the real NVML from Debian's non-free, through package lists of its own.
test-tools: $(BUILD)/nvidia
$(BUILD)/nvidia: | setup
	rm -rf $@.new && mkdir -p $@.new/apt/lists/partial
	python3 -m pip install --quiet --no-deps --target $@.new/python 'nvidia-nvml-dev>=13,<14' 'nvidia-ml-py>=13,<14'
	cd $@.new/apt && . /etc/os-release && \
	  mirror=$$(apt-get indextargets --no-release-info --format '$$(REPO_URI)' "Release: $$VERSION_CODENAME" | head -n 1) && \
	  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $$mirror $$VERSION_CODENAME non-free" >non-free.list && \
	  get() { apt-get -qq -o Dir::Etc::sourcelist=/dev/null -o Dir::Etc::sourceparts=$$PWD -o Dir::State::lists=$$PWD/lists -o Dir::Cache=$$PWD "$$@"; } && \
	  get update && get download libnvidia-ml1 && dpkg -x libnvidia-ml1_*.deb .
	mkdir $@.new/lib && cp -a $@.new/apt/usr/lib/*/nvidia/current/libnvidia-ml.so* $@.new/lib/ && rm -r $@.new/apt
	mv $@.new $@

.PHONY: test-gpu
test-gpu: setup ## on a host with an NVIDIA GPU: nvidia-smi and a CUDA copy in an exec task; as root
	@nvidia-smi -L || { echo "this host has no working NVIDIA GPU; 'make test' covers the plugin with a stand-in"; exit 1; }
	SERAI_GPU=1 SERAI_TARGETS=IntegrationTests $(SWIFT) test --no-parallel --filter GPUHardwareTests

# Ollama changed how it finds GPUs in 0.12.4, so there is one release from before and one from after. The second is 1 GB.
$(BUILD)/ollama/bin/ollama:
	@$(call conda_create,$(BUILD)/ollama,'ollama=0.11.11=cpu*')
$(BUILD)/ollama-cuda/bin/ollama:
	@export CONDA_OVERRIDE_CUDA=13.0; $(call conda_create,$(BUILD)/ollama-cuda,'ollama=0.17.0=cuda*')

.PHONY: test-gpu-programs
test-gpu-programs: build $(BUILD)/nvidia $(BUILD)/ollama/bin/ollama $(BUILD)/ollama-cuda/bin/ollama ## pynvml and Ollama's GPU discovery in tasks, on the stand-in; as root
	Tests/Support/NVML/real_programs.py $(BUILD)/debug $(BUILD)/nvidia/python $(BUILD)/ollama $(BUILD)/ollama-cuda
