extension ClientConfiguration {
  /// Where images are unpacked.
  package var imageDirectory: String { stateDirectory + "/images" }
  /// The directories that hold the layers of a container's root.
  package var layerDirectories: [String] { [allocationDirectory, imageDirectory] }
}
