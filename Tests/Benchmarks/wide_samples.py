"""What wide.py calls, and why it leaves out the rest.

A step is `METHOD path body` or the arguments of a command. `$name` is a value that an earlier step has kept by `-> name=Field`,
or one of JOBS as JSON. `$n` is a new number in each round.
"""

from typing import Any

from agents import busybox_job
from nomad import blocked_job


def many_groups(count: int, version: int = 0) -> dict[str, Any]:
    """A blocked job whose groups all change with its version."""
    job = blocked_job("groups")
    group = job["TaskGroups"][0]
    group["Tasks"][0]["Env"] = {f"KEY_{number}": f"{number}-{version}" for number in range(20)}
    return job | {"TaskGroups": [group | {"Name": f"group-{number}"} for number in range(count)]}


def _many_tasks(count: int) -> dict[str, Any]:
    job = blocked_job("tasks")
    group = job["TaskGroups"][0]
    group["EphemeralDisk"]["SizeMB"] = 2 * count
    group["Tasks"] = [group["Tasks"][0] | {"Name": f"task-{number}"} for number in range(count)]
    return job


def _web() -> dict[str, Any]:
    script = "/bin/busybox seq 400000; exec /bin/busybox sleep 86400"
    job = busybox_job("web", ["sh", "-c", script], "service") | {"Datacenters": ["dc1"]}
    group = job["TaskGroups"][0]
    group["Update"] = {"MinHealthyTime": 0}
    group["Scaling"] = {"Min": 0, "Max": 9, "Enabled": False}
    group["Networks"] = [{"DynamicPorts": [{"Label": "http"}]}]
    group["Services"] = [{"Name": "web", "Provider": "nomad", "PortLabel": "http"}]
    group["Tasks"][0]["LogConfig"]["MaxFileSizeMB"] = 5
    group["Tasks"][0]["Actions"] = [{"Name": "hello", "Command": "/bin/busybox", "Args": ["true"]}]
    return job


def _rolling() -> dict[str, Any]:
    """Its deployment stays active, because nothing can be placed."""
    return blocked_job("rolling") | {"Type": "service", "Update": {"MaxParallel": 1}}


JOBS: dict[str, dict[str, Any]] = {
    "web": _web(),
    "blocked": blocked_job("blocked"),
    "rolling": _rolling(),
    "parent": blocked_job("parent") | {"ParameterizedJob": {}},
    "cron": blocked_job("cron") | {"Periodic": {"Enabled": True, "SpecType": "cron", "Spec": "0 0 1 1 *"}},
    "groups": many_groups(100, 9),
    "tasks": _many_tasks(100),
}

_IDLE: str = """job "idle" {
  datacenters = ["nowhere"]
  type        = "batch"
  group "group" {
    count = 0
    task "task" {
      driver = "exec"
      config {
        command = "/bin/busybox"
      }
    }
  }
}
"""
FILES: dict[str, str] = {
    "idle.hcl": _IDLE,
    "folder/idle.nomad.hcl": _IDLE,
    "policy.hcl": 'namespace "default" {\n  policy = "read"\n}\n',
    "pool.hcl": 'node_pool "passing" {}\n',
    "quota.hcl": 'name = "passing"\n',
    "volume.hcl": 'type = "host"\nname = "data"\nplugin_id = "mkdir"\nnode_pool = "default"\n',
    "method.json": '{"JWKSURL": "http://127.0.0.1:1/keys"}',
}

# Played once, before the scenes.
FURNITURE: str = """
GET /v1/job/web/allocations -> alloc=0.ID eval=0.EvalID
GET /v1/job/web/deployment -> deployment=ID
GET /v1/scaling/policies -> scaling=0.ID
PUT /v1/jobs {"Job": $parent}
PUT /v1/jobs {"Job": $cron}
PUT /v1/jobs {"Job": $blocked}
job run -detach idle.hcl
PUT /v1/var/kept {"Items": {"key": "value"}}
PUT /v1/var/consul/kv/shared {"Items": {"key": "value"}}
PUT /v1/acl/policy/kept {"Name": "kept", "Rules": "node { policy = \\"read\\" }"}
PUT /v1/acl/role {"Name": "kept", "Policies": [{"Name": "kept"}]} -> role=ID
PUT /v1/acl/token {"Type": "client", "Policies": ["kept"]} -> token=AccessorID
acl auth-method create -name=kept -type=JWT -max-token-ttl=1h -token-locality=local -config=@method.json
PUT /v1/acl/binding-rule {"AuthMethod": "kept", "BindType": "role", "BindName": "kept"} -> rule=ID
PUT /v1/namespace {"Name": "observed", "NetworkPolicy": {"Default": "audit"}}
PUT /v1/quota {"Name": "kept"}
PUT /v1/intentions {"SourceName": "web", "DestinationName": "kept", "Action": "allow"}
tls ca create
operator snapshot save kept.snap
"""

# The value of a route's parameter, by the end of the path before it. With these, a GET needs no written sample.
PARAMETERS: dict[str, str] = {
    "/job|/service|/checks": "web",
    "/allocation|/fs/ls": "$alloc",
    "/deployment|/deployment/allocations|/deployment/failures": "$deployment",
    "/evaluation": "$eval",
    "/v1/node": "$node",
    "/namespace|/pool": "default",
    "/acl/policy|/role/name|/auth-method|/quota|/quota/usage|/var": "kept",
    "/catalog/node|/node-services|/health/node": "$node",
    "/state": "any",
    "/role": "$role",
    "/token": "$token",
    "/binding-rule": "$rule",
    "/scaling/policy": "$scaling",
}

# A scene that matches needs the large state.
ONLY_LARGE: str = r"many|groups|\$busy"

# One scene in a line, or in several that end with a semicolon. Each can be played again and again.
SCENES: str = """
GET /v1/acl/can?capability=read-job
GET /v1/allocations?filter=Name+==+"many.group[7]"
GET /v1/allocations?filter=Job.Priority+==+1
GET /v1/job/many/allocations
GET /v1/job/groups/versions?diffs=true
GET /v1/node/$busy/allocations
GET /v1/client/fs/cat/$alloc?path=alloc/logs/task.stdout.0
GET /v1/client/fs/readat/$alloc?path=alloc/logs/task.stdout.0&offset=0&limit=1000
GET /v1/client/fs/stat/$alloc?path=alloc
GET /v1/client/fs/logs/$alloc?task=task&type=stdout
GET /v1/client/allocation/$alloc/pause?task=task
GET /v1/intentions/check?source=web&destination=kept
GET /v1/intention/web/kept
GET /v1/plugins?type=csi
GET /v1/volumes?type=host
GET /v1/consul/kv?recurse
GET /v1/consul/kv/shared/key
PUT /v1/search {"Prefix": "job-1", "Context": "all"}
PUT /v1/search/fuzzy {"Text": "group[77]", "Context": "all"}
PUT /v1/jobs/parse {"JobHCL": $hcl, "Canonicalize": true}
PUT /v1/validate/job {"Job": $web}
PUT /v1/job/web/plan {"Job": $web, "Diff": true}
PUT /v1/job/groups/plan {"Job": $groups, "Diff": true}
PUT /v1/job/tasks/plan {"Job": $tasks, "Diff": true}
POST /v1/jobs/statuses {"Jobs": [{"ID": "web"}]}
PUT /v1/jobs {"Job": $blocked} ; GET /v1/jobs/statuses?per_page=30 ; PUT /v1/job/blocked {"Job": $blocked}
PUT /v1/job/blocked/evaluate {"JobID": "blocked"} ; job eval -detach blocked
PUT /v1/job/parent/dispatch {"JobID": "parent"} ; PUT /v1/job/parent/dispatch/payload ; job dispatch -detach parent
PUT /v1/job/cron/periodic/force ; job periodic force -detach cron
PUT /v1/job/blocked/scale {"Count": 2, "Target": {"Group": "group"}} ; job scale -detach blocked 1 ;
  GET /v1/job/blocked/versions -> old=Versions.1.Version ; PUT /v1/job/blocked/revert {"JobID": "blocked", "JobVersion": $old}
PUT /v1/job/web/stable {"JobID": "web", "JobVersion": 0, "Stable": true}
PUT /v1/job/web/versions/a/tag {"Version": 0} ; DELETE /v1/job/web/versions/a/tag
job tag apply -name=b web ; job tag unset -name=b web
PUT /v1/job/web/restart-batch {"Allocations": ["$alloc"], "BatchSize": 1}
GET /v1/job/idle -> old=Version ; GET /v1/job/idle/submission?version=$old ; job stop -detach idle ; job revert -detach idle $old ;
  DELETE /v1/job/idle ; job start -detach idle ; job run -detach idle.hcl
PUT /v1/job/rolling {"Job": $rolling} ; job eval -detach rolling ; GET /v1/job/rolling/deployment -> active=ID ;
  PUT /v1/deployment/pause/$active {"DeploymentID": "$active", "Pause": true} ; deployment resume -detach $active ;
  deployment pause $active ; PUT /v1/deployment/fail/$active {"DeploymentID": "$active"} ; DELETE /v1/job/rolling?purge=true
PUT /v1/var/passing {"Items": {"n": "$n"}} ; DELETE /v1/var/passing
var put -force passing n=$n ; var put -force passing n=other ; var revert passing ; var purge passing
PUT /v1/namespace {"Name": "passing"} ; PUT /v1/namespace/passing {"Name": "passing"} ; DELETE /v1/namespace/passing
PUT /v1/namespaces {"Name": "passing"} ; namespace apply passing ; namespace delete passing
PUT /v1/node/pools {"Name": "passing"} ; PUT /v1/node/pool/passing {"Name": "passing"} ; DELETE /v1/node/pool/passing
node pool apply pool.hcl ; node pool delete passing
PUT /v1/quota {"Name": "passing"} ; PUT /v1/quota/passing {"Name": "passing"} ; DELETE /v1/quota/passing
quota apply quota.hcl ; quota delete passing
PUT /v1/intentions {"SourceName": "a", "DestinationName": "b", "Action": "allow"} ; DELETE /v1/intention/a/b
intention create a b ; intention check a b ; intention delete a b
PUT /v1/acl/policy/passing {"Name": "passing", "Rules": "node { policy = \\"read\\" }"} ; DELETE /v1/acl/policy/passing
acl policy apply passing policy.hcl ; acl policy delete passing
PUT /v1/acl/role {"Name": "a$n", "Policies": [{"Name": "kept"}]} -> id=ID ; acl role update -description=$n $id ;
  PUT /v1/acl/role/$id {"ID": "$id", "Name": "a$n", "Policies": [{"Name": "kept"}]} ; DELETE /v1/acl/role/$id
acl role create -name=b$n -policy=kept -json -> id=ID ; acl role delete $id
PUT /v1/acl/token {"Type": "management"} -> id=AccessorID ; acl token update -name=$n $id ;
  PUT /v1/acl/token/$id {"AccessorID": "$id", "Type": "management"} ; DELETE /v1/acl/token/$id
acl token create -policy=kept -json -> id=AccessorID ; acl token delete $id
PUT /v1/acl/token/onetime -> id=OneTimeToken.OneTimeSecretID ; PUT /v1/acl/token/onetime/exchange {"OneTimeSecretID": "$id"}
PUT /v1/acl/auth-method {"Name": "a", "Type": "JWT", "TokenLocality": "local", "MaxTokenTTL": "1h", "Config": {"JWKSURL": "http://127.0.0.1:1"}} ;
  PUT /v1/acl/auth-method/a {"Name": "a", "Type": "JWT", "TokenLocality": "local", "MaxTokenTTL": "2h", "Config": {"JWKSURL": "http://127.0.0.1:1"}} ;
  DELETE /v1/acl/auth-method/a
acl auth-method create -name=b -type=JWT -max-token-ttl=1h -token-locality=local -config=@method.json ;
  acl auth-method update -max-token-ttl=2h b ; acl auth-method delete b
PUT /v1/acl/binding-rule {"AuthMethod": "kept", "BindType": "management"} -> id=ID ; acl binding-rule update -description=$n $id ;
  PUT /v1/acl/binding-rule/$id {"ID": "$id", "AuthMethod": "kept", "BindType": "management"} ; DELETE /v1/acl/binding-rule/$id
acl binding-rule create -auth-method=kept -bind-type=role -bind-name=kept -json -> id=ID ; acl binding-rule delete $id
PUT /v1/acl/identity/client-introduction-token {} ; node intro create
POST /v1/client/metadata {"Meta": {"n": "$n"}} ; node meta apply n=other ; node meta read
PUT /v1/client/identity/renew {} ; node identity renew $node ; node identity get $node
PUT /v1/node/$node/eligibility {"Eligibility": "ineligible"} ; node eligibility -enable $node ; PUT /v1/node/$node/evaluate
PUT /v1/node/$node/drain {"MarkEligible": true} ; node drain -disable -yes $node
PUT /v1/client/allocation/$alloc/signal {"Signal": "SIGCONT"} ; alloc signal -s SIGCONT $alloc
PUT /v1/volume/host/create {"Volume": {"Name": "a$n", "PluginID": "mkdir", "NodeID": "$node"}} -> id=Volume.ID ;
  GET /v1/volume/host/$id ; GET /v1/volume/host/$id/copies ; volume status -type=host ; DELETE /v1/volume/host/$id
PUT /v1/volume/host/register {"Volume": {"Name": "b$n", "HostPath": "$folder/folder", "NodeID": "$node"}} -> id=Volume.ID ;
  volume delete -type=host $id
PUT /v1/operator/scheduler/configuration {"SchedulerAlgorithm": "binpack"} ; operator scheduler set-config -memory-oversubscription=false
PUT /v1/operator/autopilot/configuration {"CleanupDeadServers": true, "MaxTrailingLogs": 250} ; operator autopilot set-config -max-trailing-logs=250
PUT /v1/operator/keyring/rotate ; operator root keyring rotate -now
PUT /v1/system/reconcile/summaries ; system reconcile summaries
PUT /v1/client/gc ; GET /v1/client/gc
operator snapshot save $n.snap ; operator snapshot inspect $n.snap ; operator snapshot state $n.snap ; operator snapshot redact $n.snap
job init $n.job ; var init $n.var.hcl ; node pool init $n.pool.hcl ; quota init $n.quota ; volume init -type=host $n.volume
tls cert create -cli -domain=nomad -region=r$n ; tls ca info nomad-agent-ca.pem ; tls cert info r$n-cli-nomad.pem
acl auth-method info kept ; acl auth-method list ; acl binding-rule info $rule ; acl binding-rule list ; acl can read-job
acl policy info kept ; acl policy list ; acl policy self ; acl role info $role ; acl role list
acl token info $token ; acl token list ; acl token self
alloc checks $alloc ; alloc fs $alloc ; alloc logs $alloc ; alloc status $alloc ; alloc cp $alloc:alloc/logs/task.stdout.0 $n.copy
alloc exec -t=false $alloc /bin/busybox head -c 5000000 /dev/zero ; job action -job=web -group=group -task=task -t=false hello
task run -- /bin/busybox true
deployment list ; deployment status $deployment ; eval list ; eval status $eval
job allocs web ; job deployments web ; job history web ; job inspect web ; job logs web ; job scaling-events web
job status ; job status web ; job why blocked ; status web
job allocs -json many ; job status many ; job history -p groups ; node status $busy
job plan idle.hcl ; job validate idle.hcl ; job run -output idle.hcl ; fmt -check idle.hcl ; apply folder
GET /v1/namespace/observed/egress ; namespace egress observed
namespace inspect default ; namespace list ; namespace status default
node config -servers ; node status ; node status $node
node pool info default ; node pool jobs default ; node pool list ; node pool nodes default
operator api /v1/status/leader ; operator autopilot get-config ; operator autopilot health ; operator metrics
operator raft list-peers ; operator root keyring list ; operator scheduler get-config ; operator gossip keyring generate
agent-info ; server members ; plugin status ; volume claim list ; image list ; intention list ; version ; completion bash
queue jobs ; queue tenants ; quota inspect kept ; quota list ; quota status kept
scaling policy info $scaling ; scaling policy list ; service info web ; service list ; var get kept ; var list
ui -show-url ; check
"""

# Why a route or command has no sample: regular expressions that match it whole.
REASONS: dict[str, list[str]] = {
    "it runs until it is interrupted, or for a set time": [
        "GET /v1/(event/stream|agent/monitor.*|client/fs/stream/:id)", "monitor.*", "operator (debug|snapshot agent)", "var lock",
        "alloc port-forward", "GET .*/port-forward",
    ],
    "it is a WebSocket, which its command times": ["GET .*/(exec|action)"],
    "it only says that a path is unknown": [r"\w+ /v1/acl/:path\*"],
    "it works once, or ends or replaces what the other samples need": [
        "PUT /v1/acl/bootstrap", "acl bootstrap", "tls ca create", "(PUT /v1/system/gc|system gc)", r"\w+ /v1/client/allocation/:id/gc",
        "PUT /v1/node/:id/purge", "PUT /v1/operator/snapshot", "operator snapshot restore", "DELETE /v1/service/.*", "service delete",
        "DELETE /v1/operator/keyring/key/:id", "operator root keyring remove", "PUT /v1/agent/(reload|servers|schedulers/config)",
    ],
    "its time is that of a task's start or stop, which the benchmark `nomad` has": [
        "PUT /v1/allocation/:id/stop", "PUT /v1/client/allocation/:id/(restart|pause)", "alloc (stop|restart|pause)", "job restart",
    ],
    "it needs a paused scheduler": ["DELETE /v1/evaluations", "eval delete"],
    "it needs a rollout with running canaries, or one that is held": [
        "PUT /v1/deployment/(promote|unblock|allocation-health)/:id", "deployment (promote|unblock|fail)", "job promote",
        "PUT .*/promote-templates",
    ],
    "it needs several servers or nodes, or the loss of one": [
        "PUT /v1/agent/(join|force-leave)", "server (join|force-leave)", r"\w+ /v1/operator/raft/(peer|transfer-leadership)",
        "operator raft (remove-peer|transfer-leadership)", "(PUT /v1/operator/|operator )rebalance", "(PUT /v1/nodes/|node )end-hold",
        "(PUT .*/|job )recover-disk", r"\w+ /v1/volume/host/:id/(move|recover)", "volume (move|recover)",
        "PUT /v1/volume/host/:id/backup", r"\w+ /v1/volumes/(backups|backup/:id|restore)", "volume (backup|backups|restore)",
    ],
    "it needs a stopped server": ["operator raft (info|logs|migrate-backend|recover|state)"],
    "it needs a cluster with TLS or a gossip key": [
        r"\w+ /v1/agent/keyring/.*", "operator gossip keyring (install|list|remove|use)", "tls (ca replace|renew|status)",
        "DELETE /v1/operator/join-token/:id", "GET /v1/nodes/collected",
    ],
    "it sets up hosts or other systems, or reads another cluster": ["setup .*", "migrate"],
    "it needs an identity provider, a webhook, a registry, a device or the autoscaler": [
        "PUT /v1/acl/(login|oidc/.*)", "login", "(PUT /v1/operator/notify/|operator notify )test", "PUT /v1/client/images/.*",
        "image (import-volume|load|prune|pull)", "PUT /v1/client/device/.*", "node device .*", "(GET /v1/scaling/|scaling )status",
    ],
    "it needs a CSI plugin, or a claim of a volume": [
        r"\w+ /v1/(volume|plugin)/csi/.*", r"\w+ /v1/volumes/(snapshot|external|claim/:id)",
        "volume (deregister|detach|snapshot .*|claim delete)",
    ],
    "its time is that of the disk, or of a route that is timed": [
        r"\w+ /v1/client/(static-)?volume/.*", "volume (export|import|create|register)",
    ],
}
