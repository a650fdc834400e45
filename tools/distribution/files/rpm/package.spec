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
%global was_enabled /run/@NAME@.enabled
%global enable_again if [ -e %{was_enabled} ]; then systemctl enable corosync.service || :; unlink %{was_enabled}; fi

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
# The daemon loads these for knet_compression_model. Their packages have different names on Fedora and SUSE.
Recommends: libbz2.so.1()(64bit), liblz4.so.1()(64bit), liblzo2.so.2()(64bit), liblzma.so.5()(64bit)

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
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then systemctl disable --now corosync-exporter.service || :; fi
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then systemctl disable --now corosync.service || :; fi

%postun
if [ -d /run/systemd/system ]; then systemctl daemon-reload || :; fi
# Restarting the exporter after an upgrade does not disturb the cluster.
if [ "$1" != 0 ] && [ -d /run/systemd/system ]; then systemctl try-restart corosync-exporter.service || :; fi
if [ "$1" = 0 ]; then %{enable_again}; fi

# The distribution's corosync disables the unit both when it is installed and when it is erased. dnf swaps packages in
# one transaction, so in either direction this trigger runs before that, and the unit is enabled again when the old
# package is gone. zypper erases first, in a transaction of its own: the migration guide has the commands for that.
%triggerprein -- corosync
if systemctl --quiet is-enabled corosync.service 2>/dev/null; then
  : >%{was_enabled}
elif [ -e %{was_enabled} ]; then
  unlink %{was_enabled}
fi

%triggerpostun -- corosync
%{enable_again}

%files
%dir /etc/corosync
%dir /etc/corosync/uidgid.d
%config(noreplace) /etc/corosync/corosync.conf.example
%config(noreplace) /etc/logrotate.d/corosync
%config(noreplace) /etc/sysconfig/corosync
/usr/bin/*
/usr/lib/@NAME@
/usr/lib/systemd/system/corosync.service
/usr/lib/systemd/system/corosync-exporter.service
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
