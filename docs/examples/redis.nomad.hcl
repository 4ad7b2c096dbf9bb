# Redis from the host's redis-server package. It saves to dump.rdb in its working directory, which belongs to the task's
# user and lasts as long as the allocation.
job "redis" {
  group "redis" {
    network {
      port "db" {}
    }

    task "redis" {
      driver = "exec"

      config {
        command = "/usr/bin/redis-server"
        args    = ["--bind", "127.0.0.1", "--port", "${NOMAD_PORT_db}", "--save", "60 1"]
      }

      resources {
        cpu    = 100
        memory = 128
      }
    }
  }
}
