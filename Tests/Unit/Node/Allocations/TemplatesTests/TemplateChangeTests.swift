import Codec
import Model
import Testing

@testable import Templates

@Suite struct TemplateChangeTests {
  private func template(_ mode: String, signal: String? = nil) -> Template {
    var template = Template()
    (template.changeMode, template.changeSignal) = (mode, signal)
    return template
  }

  @Test func eachActionOfABatchHappensOnce() {
    let signals = ["SIGHUP", "HUP", "SIGUSR1"].map { template("signal", signal: $0) } + [template("noop")]
    #expect(TemplateChange.merged(signals) == [.signal("SIGHUP"), .signal("SIGUSR1")])
    #expect(TemplateChange.merged(signals + [template("restart"), template("restart")]) == [.restart])
  }

  /// Sources change at each of the first `changes` seconds; `wait.min` is 3 s.
  @Test(arguments: [(0, nil, 3), (2, 20, 5), (100, 7, 7), (100, nil, 12)] as [(Int, Int64?, Int)])
  func waitEndsWhenSourcesAreSteadyOrAtItsMaximum(_ changes: Int, _ most: Int64?, _ expected: Int) {
    var wait = WaitConfig()
    (wait.min, wait.max) = (.seconds(3), most.map { .seconds($0) })
    let start = ContinuousClock.now
    var debounce = Debounce(wait, now: start)
    let due = (0...100).first { second in
      if second <= changes { debounce.noteChange(at: start + .seconds(second)) }
      return debounce.isDue(at: start + .seconds(second))
    }
    #expect(due == expected)
  }
}
