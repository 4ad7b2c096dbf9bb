internal import Codec
internal import HCL
internal import Images
internal import Linux

/// `client { images }`: what a Docker daemon's own configuration would say. Credentials and the age of unused images
/// are in `plugin "docker"`, as in Nomad.
struct ImagesSection: Record {
  var mirrors: [String: [String]] = [:]
  var insecureRegistries: [String] = []
  var caFile: String = ""
  var certsDir: String = RegistrySettings().certificateDirectory
  var maxSize: String = "\(ImageLimits().imageBytes >> 30)GiB"
  var maxFiles: Int64 = ImageLimits().imageEntries
  var parallelLayers: Int = ImageStoreSettings().parallelLayers
  var gcDiskUsageThreshold: Int = Int(ImageStoreSettings().diskUsageThreshold)

  static var schema: BlockSchema {
    BlockSchema([
      stringsMap("mirrors", "Mirrors"), strings("insecure_registries", "InsecureRegistries"),
      string("ca_file", "CAFile"), string("certs_dir", "CertsDir"), string("max_size", "MaxSize"),
      int("max_files", "MaxFiles"), int("parallel_layers", "ParallelLayers"),
      int("gc_disk_usage_threshold", "GCDiskUsageThreshold"),
    ])
  }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Mirrors", &mirrors)
    v.field(2, "InsecureRegistries", &insecureRegistries)
    v.field(3, "CAFile", &caFile)
    v.field(4, "CertsDir", &certsDir)
    v.field(5, "MaxSize", &maxSize)
    v.field(6, "MaxFiles", &maxFiles)
    v.field(7, "ParallelLayers", &parallelLayers)
    v.field(8, "GCDiskUsageThreshold", &gcDiskUsageThreshold)
  }

  var settings: ImageStoreSettings {
    var settings = ImageStoreSettings()
    settings.registries.mirrors = mirrors
    settings.registries.insecure = insecureRegistries
    settings.registries.caFile = caFile.isEmpty ? nil : caFile
    settings.registries.certificateDirectory = certsDir
    settings.limits.imageBytes = ByteSize.parse(maxSize) ?? settings.limits.imageBytes
    settings.limits.imageEntries = maxFiles
    settings.parallelLayers = parallelLayers
    settings.diskUsageThreshold = Double(gcDiskUsageThreshold)
    return settings
  }

  var problems: [String] {
    var problems = [
      ((ByteSize.parse(maxSize) ?? 0) > 0, "max_size: \"\(maxSize)\" is not a size such as 20GB or 512MiB"),
      (maxFiles > 0, "max_files must be 1 or more"),
      ((1...32).contains(parallelLayers), "parallel_layers must be from 1 to 32"),
      ((0...100).contains(gcDiskUsageThreshold), "gc_disk_usage_threshold must be a percentage from 0 to 100"),
      (caFile.isEmpty || Files.exists(caFile), "ca_file: there is no file \(caFile)"),
      (certsDir.isAbsolutePath, "certs_dir must be an absolute path"),
    ].filter { !$0.0 }.map { "client.images.\($0.1)" }
    do throws(ImageError) { try settings.registries.validate() } catch { problems.append("client.images: \(error)") }
    return problems
  }
}
