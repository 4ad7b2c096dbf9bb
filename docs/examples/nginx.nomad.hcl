# nginx from the host's nginx package. Its access log lies beside the task's output in /alloc/logs, where a log shipper in
# the same group finds it.
job "nginx" {
  group "nginx" {
    network {
      port "http" {}
    }

    task "nginx" {
      driver = "exec"

      config {
        command = "/usr/sbin/nginx"
        args    = ["-e", "stderr", "-c", "/local/nginx/nginx.conf"]
      }

      template {
        destination   = "local/nginx/nginx.conf"
        change_mode   = "signal"
        change_signal = "SIGHUP"
        data          = <<-EOT
          daemon off;
          pid /var/run/nginx.pid;
          error_log stderr;

          events {}

          http {
            include /etc/nginx/mime.types;
            access_log /alloc/logs/access.log;

            client_body_temp_path /var/tmp/body;
            proxy_temp_path       /var/tmp/proxy;
            fastcgi_temp_path     /var/tmp/fastcgi;
            scgi_temp_path        /var/tmp/scgi;
            uwsgi_temp_path       /var/tmp/uwsgi;

            server {
              listen {{ env "NOMAD_PORT_http" }};
              root /local/www;
            }
          }
        EOT
      }

      template {
        destination = "local/www/index.html"
        change_mode = "noop"
        data        = "<h1>Hello from {{ env \"NOMAD_ALLOC_NAME\" }}</h1>\n"
      }

      resources {
        cpu    = 100
        memory = 64
      }
    }
  }
}
