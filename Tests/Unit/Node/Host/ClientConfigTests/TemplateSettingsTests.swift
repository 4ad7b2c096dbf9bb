import Async
import Codec
import Model
import Testing

@testable import ClientConfig

@Suite struct TemplateSettingsTests {
  @Test func pausesDoubleUpToTheLongest() {
    var retry = TemplateSettings.Retry()
    (retry.backoff, retry.maxBackoff) = (.seconds(1), .seconds(5))
    #expect([0, 1, 2, 3, .max].map(retry.pauses.pause) == [1, 2, 4, 5, 5].map { Duration.seconds($0) })
    (retry.backoff, retry.maxBackoff) = (Nanoseconds(.max), .zero)
    #expect(retry.pauses.pause(after: 99) == .seconds(3600))
  }

  @Test func aTemplatesWaitComesBeforeTheNodesAndStaysWithinItsBounds() {
    var settings = TemplateSettings()
    var own = WaitConfig()
    (own.min, own.max) = (.seconds(1), .seconds(60))
    (settings.wait.min, settings.wait.max) = (.seconds(5), .seconds(7))
    func times(_ wait: WaitConfig?) -> [Nanoseconds?] {
      [settings.effectiveWait(wait).min, settings.effectiveWait(wait).max]
    }
    #expect(times(nil) == [.seconds(5), .seconds(7)])
    #expect(times(own) == [.seconds(1), .seconds(60)])
    (settings.waitBounds.min, settings.waitBounds.max) = (.seconds(3), .seconds(10))
    #expect(times(own) == [.seconds(3), .seconds(10)])
    own.max = nil
    #expect(times(own) == [.seconds(3), .seconds(10)])
    settings.waitBounds.min = .seconds(11)
    #expect(settings.problems == ["client.template.wait_bounds: min must not be greater than max"])
  }
}
