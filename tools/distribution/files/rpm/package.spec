# The files are packed as they are: nothing is stripped or rewritten, so the runtime keeps its published checksum.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
# The same sources give the same package.
%global _buildhost reproducible
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1
# The private runtime and koffi are not for other packages.
%global __provides_exclude_from ^/usr/lib/@NAME@/
%global __requires_exclude ^/usr/lib/@NAME@/

Name: @NAME@
Version: @VERSION@
Release: 1
Summary: Cluster engine daemon and utilities, in TypeScript
License: @LICENCES@
URL: https://corosync.github.io/corosync/
Group: System Environment/Daemons
Packager: @MAINTAINER@
Provides: corosync = 3.1.7
Provides: bundled(nodejs) = @NODE@
# Not Obsoletes, with which an ordinary update would replace a running cluster's daemon.
Conflicts: corosync
Recommends: logrotate
# The daemon loads these for knet_compression_model.
Recommends: bzip2-libs, lz4-libs, lzo, xz-libs

%description
Corosync keeps a group of machines in agreement: who is there, and in which
order things happened. This is the cluster engine written anew in TypeScript
for Node. It reads the same corosync.conf and authkey as Corosync 3.1.7,
speaks to it on the wire, and replaces it.

This package holds the daemon, the administrator's tools, and a private copy
of Node.js @NODE@ that runs them.

%install
cp -a "%{stage}/." "%{buildroot}"

# As usual on these distributions, the daemon is neither enabled nor started, and an upgrade does not restart it.
%post
if [ -d /run/systemd/system ]; then systemctl daemon-reload || :; fi

%preun
# Another package has taken over the unit if the program is no longer a link into this one.
if [ "$1" = 0 ] && [ -d /run/systemd/system ] && [ -L /usr/sbin/corosync ]; then
  systemctl disable --now corosync.service || :
fi

%postun
if [ -d /run/systemd/system ]; then systemctl daemon-reload || :; fi

%files
%dir /etc/corosync
%dir /etc/corosync/uidgid.d
%config(noreplace) /etc/corosync/corosync.conf.example
%config(noreplace) /etc/logrotate.d/corosync
%config(noreplace) /etc/sysconfig/corosync
/usr/bin/*
/usr/lib/@NAME@
/usr/lib/systemd/system/corosync.service
/usr/sbin/*
%doc /usr/share/doc/@NAME@
%license /usr/share/licenses/@NAME@
%doc /usr/share/man/man*/*
%dir /var/lib/corosync
%dir /var/log/cluster
%dir /var/log/corosync

%changelog
* @DATE@ @MAINTAINER@ - @VERSION@-1
- See changelog.gz.
