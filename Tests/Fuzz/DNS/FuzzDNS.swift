// The libFuzzer target of DNS messages: `make fuzz NAME=dns`. What can be read must be written so that it reads the same, and
// must fit a datagram when it is cut.

import DNS

/// What libFuzzer calls with every input; 0 keeps the input for further mutation.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
  guard var message = try? DNSMessage(parsing: Array(UnsafeBufferPointer(start: data, count: size))) else { return 0 }
  for question in message.questions { _ = (question.name.words, question.name.description) }

  var response = message.response(.noError)
  response.answers = message.answers
  let datagram = response.encoded(limit: message.datagramLimit)
  precondition(datagram.count <= message.datagramLimit, "a response fits the asker's datagram")
  guard let cut = try? DNSMessage(parsing: datagram) else { preconditionFailure("a cut response can be read") }
  precondition(message.answers.starts(with: cut.answers), "cutting keeps the first answers")
  precondition(cut.flags.contains(.truncated) == (cut.answers.count < message.answers.count), "a cut is flagged")

  message.questions = Array(message.questions.prefix(1))
  message.additionals.removeAll { $0.type == .opt }
  precondition((try? DNSMessage(parsing: message.encoded())) == message, "a message survives writing")
  return 0
}
