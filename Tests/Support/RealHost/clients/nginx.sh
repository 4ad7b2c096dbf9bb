#!/bin/sh
# nginx's own resolver finds each upstream, and the upstream answers with its address.
set -eu
cat >/local/nginx.conf <<'END'
pid /local/nginx.pid;
events {}
http {
  access_log off;
  client_body_temp_path /local; proxy_temp_path /local; fastcgi_temp_path /local; uwsgi_temp_path /local; scgi_temp_path /local;
  resolver 127.0.0.11;
  resolver_timeout 12s;
  server {
    listen 127.0.0.1:8080;
    location / { proxy_pass http://$host:8000; }
  }
}
END
/usr/sbin/nginx -c /local/nginx.conf -e /local/nginx.log
for name; do
  echo "$name $(curl --silent --fail --header "Host: $name" http://127.0.0.1:8080 || echo none)" &
done
wait
kill "$(cat /local/nginx.pid)"
