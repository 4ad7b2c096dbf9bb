extension TemplateTime {
  /// The time as templates handle it: prints itself and has the methods of Go's `time.Time`.
  public var object: any TemplateObject { TimeObject(self) }
}

/// A time as templates handle it: prints itself and has the usual methods.
final class TimeObject: TemplateObject {
  let time: TemplateTime

  init(_ time: TemplateTime) { self.time = time }

  let typeName = "time.Time"

  var printed: ByteString? {
    ByteString(bytes: time.formatted(Array("2006-01-02 15:04:05.999999999 -0700 MST".utf8)))
  }

  func serialized(as format: DataFormat) -> TemplateValue? {
    // An object with a text and no fields: JSON quotes it, YAML and TOML write it as a timestamp.
    let text = ByteString(bytes: time.formatted(Array("2006-01-02T15:04:05.999999999Z07:00".utf8)))
    return .object(TemplateRecord(typeName, [], printed: text))
  }

  func member(_ name: ByteString) -> TemplateMember? {
    let time = time
    let civil = CivilTime(time)
    func number(_ value: Int) -> TemplateMember { .method(TemplateFunction(result: .int) { _ in .int(value) }) }
    switch name.description {
    case "Year": return number(civil.year)
    case "Day": return number(civil.day)
    case "Hour": return number(civil.hour)
    case "Minute": return number(civil.minute)
    case "Second": return number(civil.second)
    case "YearDay": return number(civil.dayOfYear)
    case "Nanosecond": return number(Int(time.nanoseconds))
    case "Month": return .method(TemplateFunction { _ in .text(CivilTime.months[civil.month - 1]) })
    case "Weekday": return .method(TemplateFunction { _ in .text(CivilTime.days[civil.weekday]) })
    case "Unix": return .method(TemplateFunction(result: .sized(.int64)) { _ in .int64(time.seconds) })
    case "UTC":
      return .method(
        TemplateFunction { _ in
          .object(TimeObject(TemplateTime(seconds: time.seconds, nanoseconds: time.nanoseconds)))
        })
    case "String": return .method(TemplateFunction(result: .string) { [self] _ in .string(printed ?? "") })
    case "Format":
      return .method(
        TemplateFunction([.string], result: .string) { call in
          .string(ByteString(bytes: time.formatted(call.text(0))))
        })
    default: return nil
    }
  }
}
