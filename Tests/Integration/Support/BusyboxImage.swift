import Glibc
import Linux

/// `TestImage.busybox` as an archive, for the container drivers' tests. It also has setpriv, the link /var/run, and a
/// volume /data with the file `seed`.
struct BusyboxImage {
  /// `make test-long NAME=gvisor` runs the jobs under gVisor, which needs memory of its own.
  private static let usesGVisor: Bool = getenv("SERAI_GVISOR") != nil

  let archive: String

  /// - Parameters:
  ///   - config: arguments of `umoci config`.
  ///   - layer: a script that makes the files of one more layer.
  ///   - registry: where it is pushed; `archive` is then its name there.
  init(_ scratch: Scratch, config: String..., layer: String? = nil, registry: Registry? = nil) async throws {
    let image = try await TestImage.busybox(scratch)
    try await image.addLayer(
      """
      mkdir data run var; ln -s /run var/run; echo seed > data/seed; rm -f bin/setpriv; cp /usr/bin/setpriv bin
      cp --parents $(ldd bin/setpriv | grep -o '/[^ ]*') .
      """)
    if let layer { try await image.addLayer(layer) }
    try await image.configure(["--config.volume=/data"] + config)
    archive =
      if let registry { try await registry.push(image, as: "box:1") } else { try await image.archive("oci-archive") }
  }

  /// A job whose one task, of the job's name, runs a shell script in this image.
  /// - Parameters:
  ///   - config: more of the task's `config` block, in HCL; `task`: more of the task; `group`: more of the group.
  func job(
    _ name: String, _ script: String, type: String = "batch", driver: String = "docker", network: String? = "host",
    config: String = "", task: String = "", group: String = ""
  ) -> String {
    """
    job "\(name)" {
      type = "\(type)"
      group "\(name)" {
        reschedule {
          attempts  = 0
          unlimited = false
        }
        restart {
          attempts = 0
          mode     = "fail"
        }
        \(group)
        task "\(name)" {
          driver = "\(driver)"
          config {
            image   = "\(archive.first == "/" ? "oci-archive:" : "")\(archive)"
            command = "sh"
            args = ["-c", <<-EOS
    \(script)
            EOS
            ]
            \(network.map { "network_mode = \"\($0)\"" } ?? "")
            \(config)
            \(Self.usesGVisor ? "runtime = \"runsc\"" : "")
          }
          \(task)
          resources {
            cpu    = 50
            memory = \(Self.usesGVisor ? 256 : 64)
          }
        }
      }
    }

    """
  }
}
