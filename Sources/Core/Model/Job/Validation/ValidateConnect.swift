import Codec

extension JobValidator {
  /// What holds across the services and tasks of a group.
  mutating func validateMesh(_ group: TaskGroup) {
    for name in repeated(group.services.filter { $0.meshRole?.isProxy == true }.map(\.name)) {
      fail("several services called \"\(name)\" have a proxy, which serves one port; give each a name of its own")
    }
    let addresses = group.services.flatMap(\.upstreams).map { upstream in
      let address = upstream.localBindAddress.isEmpty ? "127.0.0.1" : upstream.localBindAddress
      return upstream.localBindSocketPath.isEmpty
        ? "\(address):\(upstream.localBindPort)" : upstream.localBindSocketPath
    }
    for address in repeated(addresses) { fail("several upstreams listen on \(address); give each a port of its own") }
    for task in group.tasks {
      within("task", task.name) {
        if task.meshRole != nil, group.meshService(of: task) == nil {
          $0.fail("kind is \"\(task.kind)\", but the group has no such service with a connect block; remove it")
        } else if task.driver == MeshTask.driver, !task.isBuiltInProxy {
          $0.fail("driver \"\(MeshTask.driver)\" runs only the proxies that connect blocks add; choose another")
        }
      }
    }
  }

  /// `task` is nil for a service of the group.
  mutating func validateConnect(of service: Service, in group: TaskGroup, task: JobTask?) {
    for check in service.checks where service.isConsul {
      within("check", check.name) { $0.validateMeshCheck(check, of: service, in: group) }
    }
    guard let connect = service.connect else { return }
    within("connect") {
      let kinds = [connect.native, connect.sidecarService != nil, connect.gateway != nil].filter { $0 }.count
      $0.require(kinds == 1, "it must have exactly one of native, sidecar_service and gateway")
      guard task == nil else { return $0.fail("only a service of the group can have it; move the service there") }
      if connect.native {
        $0.require(!service.portLabel.isEmpty, "a native service needs a port; set port in the service")
        $0.require(
          group.tasks.contains { $0.name == service.taskName },
          "a native service must name one of the group's tasks; set task in the service")
      }
      if let sidecar = connect.sidecarService {
        $0.require(
          service.isPrivate || group.networks.count == 1 && group.networks[0].hasOwnNamespace,
          "a sidecar needs one network block with mode \"bridge\" or a CNI network; add it to the group")
        if let proxy = sidecar.proxy { $0.within("proxy") { $0.validateProxy(proxy, in: group) } }
      }
      if let gateway = connect.gateway { $0.within("gateway") { $0.validateGateway(gateway, in: group) } }
      if let changes = connect.sidecarTask {
        $0.within("sidecar_task") { $0.warnOfSidecarTask(changes, isNative: connect.native) }
      }
    }
  }

  private mutating func validateMeshCheck(_ check: ServiceCheck, of service: Service, in group: TaskGroup) {
    let hasSidecar = service.meshRole == .sidecar
    require(
      !hasSidecar || service.isPrivate || check.type != "tcp",
      "a tcp check is not valid for a service with a sidecar; use an http or grpc check with expose, or a script")
    guard check.expose else { return }
    guard hasSidecar else { return fail("expose needs a sidecar_service; add one, or remove expose") }
    if check.type == "script" { return warn("expose has no effect on a script check; remove it") }
    require(
      check.protocol != "https" && !check.grpcUseTLS, "the proxy exposes no check that uses TLS; remove one of them")
    require(
      group.fixedLocalPort(of: service) != nil,
      "expose needs the number of the service's port; use a number, a port with to, or local_service_port")
  }

  private mutating func validatePortNumber(_ attribute: String, _ port: Int) {
    require((1...65535).contains(port), "\(attribute) is \(port); it must be from 1 to 65535")
  }

  private mutating func validateProxy(_ proxy: ConsulProxy, in group: TaskGroup) {
    if proxy.localServicePort != 0 { validatePortNumber("local_service_port", proxy.localServicePort) }
    for upstream in proxy.upstreams {
      within("upstreams", upstream.destinationName) {
        $0.require(!upstream.destinationName.isEmpty, "destination_name is missing; name the service to call")
        if upstream.localBindSocketPath.isEmpty {
          $0.validatePortNumber("local_bind_port", upstream.localBindPort)
        } else {
          $0.require(upstream.localBindPort == 0, "both local_bind_port and local_bind_socket_path are set; keep one")
        }
        let mode = upstream.localBindSocketMode
        $0.require(
          mode.isEmpty || UInt16(mode, radix: 8).map { $0 <= 0o777 } == true,
          "local_bind_socket_mode is \"\(mode)\"; it must be octal digits such as \"0660\"")
      }
    }
    for path in proxy.expose?.paths ?? [] {
      within("expose", path.path) {
        $0.require(path.path.hasPrefix("/") || path.path.hasPrefix("${"), "the path must begin with a slash")
        $0.oneOf("protocol", path.protocol, ["http", "http2"])
        $0.validatePortNumber("local_path_port", path.localPathPort)
        if let number = Int(path.listenerPort) {
          $0.validatePortNumber("listener_port", number)
        } else {
          $0.require(
            group.port(path.listenerPort) != nil,
            "listener_port is \"\(path.listenerPort)\"; it must be the label of one of the group's ports")
        }
      }
    }
  }

  private mutating func validateGateway(_ gateway: ConsulGateway, in group: TaskGroup) {
    let kinds = [gateway.ingress != nil, gateway.terminating != nil, gateway.mesh != nil].filter { $0 }.count
    require(kinds == 1, "it must have exactly one of ingress and terminating")
    require(
      group.networks.count == 1 && group.networks[0].mode != "none",
      "a gateway needs one network block with mode \"bridge\", \"host\" or a CNI network; add it to the group")
    notNegative("connect_timeout", gateway.proxy?.connectTimeout)
    if let listeners = gateway.ingress?.listeners {
      require(!listeners.isEmpty, "the ingress has no listener; add one")
      for port in repeated(listeners.map { "\($0.port)" }) { fail("several listeners have port \(port); keep one") }
      for listener in listeners {
        within("listener") {
          $0.validatePortNumber("port", listener.port)
          guard listener.protocol == "tcp" else { return }
          $0.require(
            listener.services.count == 1 && !["", "*"].contains(listener.services[0].name),
            "a tcp listener leads to one service; give it exactly one service block with a name")
        }
      }
    }
    if let services = gateway.terminating?.services {
      require(!services.isEmpty, "the terminating gateway has no service; add one")
      for name in repeated(services.map(\.name)) { fail("service \"\(name)\" is there twice; keep one") }
      for service in services {
        within("service", service.name) {
          $0.require(!service.name.isEmpty, "name is missing")
          $0.require(service.certFile.isEmpty == service.keyFile.isEmpty, "set both cert_file and key_file, or neither")
          $0.require(
            !service.caFile.isEmpty || service.certFile.isEmpty && service.sni.isEmpty,
            "cert_file and sni are for TLS, which needs ca_file; set it")
        }
      }
    }
  }

  private mutating func warnOfSidecarTask(_ changes: SidecarTask, isNative: Bool) {
    if isNative { return warn("a native service has no proxy, so the block has no effect; remove it") }
    if changes.bringsOwnProxy { return }
    let driver = changes.driver.isEmpty || changes.driver == MeshTask.driver ? [] : ["driver"]
    for option in driver + changes.config.keys.sorted().filter({ $0 != "extra_hosts" }).map({ "config." + $0 }) {
      warn("\(option) has no effect, because Serai runs its own proxy and no container of Envoy; remove it")
    }
  }
}
