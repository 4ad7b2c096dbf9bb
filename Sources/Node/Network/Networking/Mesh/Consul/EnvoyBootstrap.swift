internal import Codec

/// What an Envoy that a `sidecar_task` brings needs in order to get the rest of its configuration from Consul. Pure.
struct EnvoyBootstrap {
  /// The proxy's service, and the id of its registration.
  var service: String
  var proxyID: String
  var namespace: String
  /// Consul's gRPC port, as the task reaches it.
  var socketPath: String
  /// PEM of the CA of that port; nil if it has no TLS.
  var authority: String?
  var token: String
  /// Nil on the host's network, where the administration interface would be open to every task.
  var adminPort: Int?

  static let adminHost: String = "127.0.0.2"

  var json: JSONObject {
    let endpoint: JSONValue = ["endpoint": ["address": ["pipe": ["path": .string(socketPath)]]]]
    var cluster: JSONObject = [
      "name": "local_agent", "type": "STATIC", "connect_timeout": "1s",
      "typed_extension_protocol_options": [
        "envoy.extensions.upstreams.http.v3.HttpProtocolOptions": [
          "@type": "type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions",
          "explicit_http_config": ["http2_protocol_options": .object(JSONObject())],
        ]
      ],
      "load_assignment": ["cluster_name": "local_agent", "endpoints": [["lb_endpoints": [endpoint]]]],
    ]
    if let authority {
      let context: JSONValue = [
        "validation_context": ["trusted_ca": ["inline_string": .string(authority)]], "alpn_protocols": ["h2"],
      ]
      let type: JSONValue = "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext"
      cluster["transport_socket"] = ["name": "tls", "typed_config": ["@type": type, "common_tls_context": context]]
    }
    let discovered: JSONValue = ["ads": .object(JSONObject()), "resource_api_version": "V3"]
    let consul: JSONValue = [
      "envoy_grpc": ["cluster_name": "local_agent"],
      "initial_metadata": [["key": "x-consul-token", "value": .string(token)]],
    ]
    let metadata: JSONValue = ["namespace": .string(namespace.isEmpty ? "default" : namespace), "partition": "default"]
    var result: JSONObject = [
      "node": ["cluster": .string(service), "id": .string(proxyID), "metadata": metadata],
      "static_resources": ["clusters": [.object(cluster)]],
      "dynamic_resources": [
        "lds_config": discovered, "cds_config": discovered,
        "ads_config": ["api_type": "DELTA_GRPC", "transport_api_version": "V3", "grpc_services": [consul]],
      ],
    ]
    if let adminPort {
      result["admin"] = [
        "address": ["socket_address": ["address": .string(Self.adminHost), "port_value": .int(Int64(adminPort))]]
      ]
    }
    return result
  }
}
