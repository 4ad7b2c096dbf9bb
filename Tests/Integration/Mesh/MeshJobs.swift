import Codec
import Testing

/// A service with a sidecar whose program answers with its name, and has the path /health.
/// - Parameter service: more of the service block.
func meshServerJob(_ name: String, service: String = "") -> String {
  shellJob(
    name,
    script: """
      echo \(name) >/local/index.html; echo ok >/local/health
      exec /bin/busybox httpd -f -p 127.0.0.1:8000 -h /local
      """,
    group: networkBlock() + """
      service {
        name = "\(name)"
        port = "8000"
        connect {
          sidecar_service {}
        }
        \(service)
      }
      """)
}

/// A service whose upstreams the host reaches on the ports of the same numbers.
func meshCallerJob(_ name: String, upstreams: KeyValuePairs<String, Int>) -> String {
  let ports = upstreams.map { "port \"p\($0.value)\" { static = \($0.value) }" }.joined(separator: "\n")
  let blocks = upstreams.map {
    "upstreams {\n destination_name = \"\($0.key)\"\n local_bind_address = \"0.0.0.0\"\n local_bind_port = \($0.value)\n}"
  }
  return shellJob(
    name, script: "env | grep NOMAD_UPSTREAM; exec sleep 3600",
    group: networkBlock("bridge", ports) + """
      service {
        name = "\(name)"
        connect {
          sidecar_service {
            proxy {
              \(blocks.joined(separator: "\n"))
            }
          }
        }
      }
      """)
}

extension Agent {
  /// The events and the last lines of standard error of every task, for a test that fails.
  func proxyLogs() async -> String {
    var text = ""
    for allocation in ((try? await get("/v1/allocations"))?.arrayValue ?? []).map(Allocation.init) {
      for (name, task) in allocation.tasks {
        let log = HostProcess.text("\(dataFolder)/alloc/\(allocation.id)/alloc/logs/\(name).stderr.0")
        text += "\n\(allocation.name) \(name): \(task.messages)\n\(log.suffix(600))"
      }
    }
    return text
  }
}
