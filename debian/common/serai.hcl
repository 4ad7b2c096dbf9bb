# A cluster of one machine. It has no TLS, so it listens on loopback only. Root and the group serai need no token.
# `serai setup cluster` writes a replacement with TLS and ACLs, for this machine or for several.
data_dir  = "@DATADIR@"
bind_addr = "127.0.0.1"

server {
  enabled          = true
  bootstrap_expect = 1
}

client {
  enabled = true
}
