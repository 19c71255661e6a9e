# yaml-language-server: $schema=/usr/lib/grapevine/app/agent.schema.json

# Settings of this host's agent; `grapevine agent --help` lists all of them. Apply changes with
# `systemctl reload grapevine`; the log lists settings that need a restart.

# Agents to join: any two or three members of the mesh.
#join: ["10.0.0.1:7946", "10.0.0.2:7946"]

# Created by `grapevine ca issue`; must be readable only by the user grapevine. It need not exist
# on a host that has /etc/grapevine/invite, or after `grapevine identity install`.
identity: /etc/grapevine/identity

dataDir: /var/lib/grapevine

# Socket for the `grapevine` command, accessible to root and members of the group.
socket: /run/grapevine/agent.sock
socketGroup: grapevine

# Addresses for services, so that programs reach them by name after `grapevine dns setup`.
vip: 127.77.0.0/16

# Needed for that where /etc/resolv.conf names the servers directly, as on a minimal Debian.
#dns: 127.0.0.1:53

# The proxy for programs on this host; must match ListenStream= in grapevine.socket.
httpProxy: 127.0.0.1:15001
