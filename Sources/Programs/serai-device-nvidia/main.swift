import NVIDIA

NVIDIAPlugin.main(arguments: Array(CommandLine.arguments.dropFirst()))
