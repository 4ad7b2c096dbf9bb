/// What follows from a connection's round-trip time.
///
/// On a long link with loss TCP carries tens of kilobytes a second, and a lost segment holds up all that follows it. So little
/// may be queued ahead of a heartbeat or a keystroke, and silence means less.
struct LinkProfile: Equatable {
  /// In nanoseconds; 0 until it is measured.
  var roundTrip: UInt64 = 0

  var isLong: Bool { roundTrip >= 25_000_000 }

  /// Nanoseconds that are added to timeouts. A segment that is lost three times arrives after about twelve round trips.
  var retransmissionAllowance: UInt64 { min(roundTrip, 300_000_000) * 20 }

  /// How many bytes of streams are handed to the socket at a time.
  var batchBytes: Int { isLong ? 16 << 10 : 128 << 10 }

  /// How many bytes may wait in the outbox before small writes take turns with other streams.
  var outboxBytes: Int { isLong ? 16 << 10 : 256 << 10 }

  /// How many unsent bytes the kernel may hold; 0 for its default.
  var unsentBytes: Int32 { isLong ? 32 << 10 : 0 }
}
