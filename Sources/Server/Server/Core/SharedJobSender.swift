internal import Codec
internal import Model
internal import State

/// The sending end of a stream of allocations: sends each job version once and its number from then on.
struct SharedJobSender {
  /// Jobs that both ends keep between messages; one that was released is sent again when it is next needed.
  static let retainedJobs: Int = 64

  private struct Sent {
    /// Held so that its address is not reused for another job.
    let job: Shared<Job>
    let number: UInt64
    var lastUse: UInt64
  }

  private var sent: [ObjectIdentifier: Sent] = [:]
  private var uses: UInt64 = 0

  /// A message with these allocations and the jobs that the client lacks for them.
  mutating func message(for allocations: [Shared<StoredAllocation>]) -> NodeAllocationsMessage {
    var message = NodeAllocationsMessage()
    for allocation in allocations {
      message.allocations.append(allocation.value.allocation(includingJob: false))
      // A client never starts one that has ended; if it still runs it, it has the job.
      let number: UInt64 = allocation.value.isClientTerminal ? 0 : number(of: allocation.value.job, in: &message)
      message.jobNumbers.append(number)
    }
    if sent.count > Self.retainedJobs {
      for (key, entry) in sent.sorted(by: { $0.value.lastUse < $1.value.lastUse }).dropLast(Self.retainedJobs) {
        sent[key] = nil
        message.releasedJobs.append(entry.number)
      }
    }
    return message
  }

  private mutating func number(of job: Shared<Job>, in message: inout NodeAllocationsMessage) -> UInt64 {
    uses += 1
    let key = ObjectIdentifier(job)
    if let known = sent[key] {
      sent[key]?.lastUse = uses
      return known.number
    }
    var entry = NumberedJob()
    entry.number = uses
    entry.job = job.value
    entry.job.fillServersFields()
    message.jobs.append(entry)
    sent[key] = Sent(job: job, number: uses, lastUse: uses)
    return uses
  }
}

extension NodeAllocationsMessage {
  /// Jobs share most of their memory in the state, but not when they are encoded: a node may run thousands of launches of one job.
  private static let jobBytes: Int = 1 << 20

  /// Takes out about `jobBytes` of jobs, as a message to be sent before this one. Nil when the rest may travel with the allocations.
  mutating func takeSurplusJobs() -> NodeAllocationsMessage? {
    var bytes: Int = 0
    for place in jobs.indices.dropFirst().reversed() {
      bytes += Binary.encode(jobs[place]).count
      guard bytes >= Self.jobBytes else { continue }

      var ahead = NodeAllocationsMessage()
      ahead.jobs = Array(jobs[place...])
      jobs.removeSubrange(place...)
      return ahead
    }
    return nil
  }
}
