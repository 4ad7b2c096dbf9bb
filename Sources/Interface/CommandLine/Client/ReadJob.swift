internal import Codec
internal import HCL
internal import HTTP
internal import Jobspec
internal import Linux
internal import Model

/// The job at `path` ("-" for standard input, or an http or https URL), and the text it was written as.
///
/// HCL is read with the variables of `NOMAD_VAR_*`, `-var-file` and `-var`; with `-json` the file is a job as JSON. A job
/// that names no namespace or region gets those of the flags and the environment.
/// - Parameter variableFiles: from a caller that reads several jobs; otherwise they are read here.
/// - Throws: `JobspecError` with every mistake; `CommandFailure` for files that can't be read.
func readJob(_ path: String, _ invocation: Invocation, variableFiles: VariableFiles? = nil) throws -> (
  job: Job, submission: JobSubmission
) {
  let (document, submission) = try readJobDocument(path, invocation, variableFiles: variableFiles)
  return (document.job, submission)
}

/// Like `readJob`, for a command that prints the job.
/// - Parameter requiresDriverArguments: see `JobspecParser`.
func readJobDocument(
  _ path: String, _ invocation: Invocation, variableFiles: VariableFiles? = nil, requiresDriverArguments: Bool = true
) throws -> (document: JobDocument, submission: JobSubmission) {
  let isRemote = path.hasPrefix("http://") || path.hasPrefix("https://")
  let bytes = isRemote ? try download(path) : try LocalFile.read(path)
  var submission = JobSubmission()
  submission.source = String(decoding: bytes, as: UTF8.self)
  var document: JobDocument
  if invocation.has("json") {
    submission.format = "json"
    document = try CommandFailure.wrapping("Error getting job struct: \(path) is no job as JSON") {
      JobDocument(job: try JobspecParser.parseJSON(bytes))
    }
  } else if SourceFile(name: path, bytes: bytes).looksLikeJSON {
    throw CommandFailure("Error getting job struct: \(path) is JSON, not HCL: add -json")
  } else {
    submission.format = "hcl2"
    var parser = JobspecParser(
      host: FunctionHost(
        now: invocation.clock, random: { count in (try? Randomness.bytes(count)) ?? [] },
        files: JobspecFiles(environment: invocation.environment)))
    parser.requiresDriverArguments = requiresDriverArguments
    let files = try variableFiles ?? VariableFiles(invocation)
    parser.variables = try variableSources(invocation, &submission)
    parser.variables.files = files.sources
    let source = SourceFile(name: path == "-" ? "<stdin>" : path, bytes: bytes)
    document = try parser.parseDocument(source)
    submission.variables = try files.mergedText()
    submission.variableFlags.merge(parser.variables.effectiveEnvironment(for: source)) { flag, _ in flag }
  }
  let settings = invocation.settings
  if (document.job.namespace ?? "").isEmpty, let namespace = settings.namespace { document.job.namespace = namespace }
  if (document.job.region ?? "").isEmpty, let region = settings.region { document.job.region = region }
  if let name = invocation.parsed.value("consul-namespace"), !name.isEmpty { document.job.consulNamespace = name }
  if let name = invocation.parsed.value("vault-namespace"), !name.isEmpty { document.job.vaultNamespace = name }
  return (document, submission)
}

/// What a URL answers with. Nothing of the agent's settings goes there: no token, no certificate.
private func download(_ url: String) throws(CommandFailure) -> [UInt8] {
  var request = HTTPClientRequest(url: url, timeout: .seconds(60))
  request.maxRedirects = 10
  do {
    let answer = try HTTPClient.perform(request, maxBytes: 64 << 20)
    guard answer.status.isSuccess else {
      throw CommandFailure("Error reading \(url): the server answers with status \(answer.status.rawValue)")
    }
    return answer.body
  } catch let error as CommandFailure {
    throw error
  } catch {
    throw CommandFailure("Error reading \(url): \(error)")
  }
}

private func variableSources(_ invocation: Invocation, _ submission: inout JobSubmission) throws -> VariableSources {
  var sources = VariableSources()
  sources.environment = VariableSources.environment(invocation.environment)
  sources.isStrict = invocation.parsed.value("hcl2-strict") != "false"
  for text in invocation.parsed.all("var") {
    guard let (name, value) = text.cut(atFirst: "="), !name.isEmpty else {
      throw UsageError("-var takes name=value, not \"\(text)\"")
    }
    sources.flags.append((name, value))
    submission.variableFlags[name] = value
  }
  return sources
}
