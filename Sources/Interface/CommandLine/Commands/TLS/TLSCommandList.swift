/// The commands of `serai tls`.
let tlsCommands: [Command] = [
  tlsCACreate, tlsCAInfo, tlsCertCreate, tlsCertInfo,
]
