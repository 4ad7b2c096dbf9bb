# `make rpm` defines serai_version, serai_files (the tarball's contents) and serai_libraries.
%global debug_package %{nil}
%global __os_install_post %{nil}
%global _build_id_links none
%global _binary_payload w10.zstdio

Name: serai
Version: %{serai_version}
Release: 1
Summary: Workload orchestrator that runs Nomad jobs
License: Apache-2.0
AutoReqProv: no
Requires: ca-certificates, e2fsprogs, iptables, tzdata, %{serai_libraries}
Recommends: git-core
# RHEL 10 has the kernel modules behind iptables in this package, and its cloud images lack it.
Recommends: (kernel-modules-extra if kernel-core >= 6.12)
Recommends: (kernel-64k-modules-extra if kernel-64k-core >= 6.12)
Recommends: (kernel-rt-modules-extra if kernel-rt-core >= 6.12)

%description
Serai schedules services, batch jobs and containers on a cluster of Linux
hosts. It reads Nomad's job files and serves Nomad's commands and HTTP API.

%install
DESTDIR=%{buildroot} PREFIX=/usr UNITDIR=/usr/lib/systemd/system ZSHDIR=/usr/share/zsh/site-functions %{serai_files}/install.sh
mkdir -p %{buildroot}/usr/share/doc/serai
cp -r %{serai_files}/README.md %{serai_files}/CHANGELOG.md %{serai_files}/LICENSE %{serai_files}/docs %{buildroot}/usr/share/doc/serai

# Installing does not start the agent: that would make the host a cluster of its own. An upgrade restarts one that runs.
%post
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
  [ "$1" = 1 ] || systemctl try-restart serai.service || true
fi

# Tasks keep running, and no data is deleted.
%preun
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then systemctl disable --now serai.service || true; fi

%postun
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then systemctl daemon-reload || true; fi

%files
%defattr(-, root, root)
/usr/bin/serai
/usr/lib/serai
/usr/libexec/serai
/usr/lib/systemd/system/serai.service
/usr/share/bash-completion/completions/serai
/usr/share/zsh/site-functions/_serai
%doc /usr/share/man/man1/serai.1
%doc /usr/share/doc/serai
%dir /etc/serai.d
%config(noreplace, missingok) /etc/serai.d/serai.hcl
