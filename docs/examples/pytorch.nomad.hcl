# PyTorch on two nodes that have Debian's python3-torch. Each member prints the sum of a tensor over all members.
variable "gpus" {
  description = "NVIDIA GPUs for each member"
  type        = number
  default     = 0
}

job "pytorch" {
  type = "batch"
  gang = true

  constraint {
    distinct_hosts = true
  }

  group "train" {
    count            = 2
    max_run_duration = "10m"

    network {
      port "torch" {}
    }

    task "train" {
      driver = "exec"

      config {
        command = "/usr/bin/python3"
        # This module is torchrun. Debian's fails without --redirects and --tee.
        args = [
          "-m", "torch.distributed.run", "--nnodes=${NOMAD_GANG_SIZE}", "--node_rank=${NOMAD_GANG_RANK}",
          "--master_addr=${NOMAD_GANG_LEADER_IP}", "--master_port=${NOMAD_GANG_LEADER_PORT_torch}",
          "--redirects=1", "--tee=1", "/local/train.py",
        ]
      }

      template {
        destination = "local/train.py"
        data        = <<-EOS
          import os
          import torch
          import torch.distributed as dist

          dist.init_process_group("gloo")  # "nccl" for tensors on GPUs
          value = torch.tensor([dist.get_rank() + 1])
          dist.all_reduce(value)
          print(f"rank {dist.get_rank()}: sum {value.item()}, GPUs {os.environ.get('NVIDIA_VISIBLE_DEVICES', 'none')}")
        EOS
      }

      resources {
        cpu    = 1000
        memory = 1024

        dynamic "device" {
          for_each = var.gpus > 0 ? [var.gpus] : []
          labels   = ["nvidia/gpu"]
          content {
            count = device.value
          }
        }
      }
    }
  }
}
