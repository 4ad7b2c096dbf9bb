internal import Linux

/// The cloud that a machine's firmware names. Metadata services are asked at their standard addresses only there.
public enum CloudVendor: String, Sendable {
  case aws, gce, azure

  /// The chassis asset tag of every Azure machine. Other Hyper-V guests have the same vendor and product.
  private static let azureAssetTag: String = "7783-7084-3265-9085-8269-3286-77"

  /// Reads the DMI data; nil on any other machine.
  public static func detect(_ configuration: AWSConfiguration) -> CloudVendor? {
    let directory: String = configuration["SERAI_DMI_DIR"] ?? "/sys/class/dmi/id"
    func field(_ name: String) -> String {
      ((try? Files.readText("\(directory)/\(name)", limit: 4096)) ?? "").lowercased()
    }
    // Instances on Xen name Amazon only in the version of the BIOS.
    if ["sys_vendor", "bios_vendor"].contains(where: { field($0).hasPrefix("amazon ec2") })
      || field("bios_version").contains("amazon")
    {
      return .aws
    }
    if field("product_name").hasPrefix("google compute engine") { return .gce }
    return field("chassis_asset_tag").hasPrefix(azureAssetTag) ? .azure : nil
  }
}
