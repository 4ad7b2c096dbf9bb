import Proxy

ProxyProgram.main(arguments: Array(CommandLine.arguments.dropFirst()))
