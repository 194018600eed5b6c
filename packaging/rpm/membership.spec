# Packs the files that packaging/debian/build.sh has staged. build.sh in this folder defines the macros package_version and glibc_floor,
# and writes the file lists and scriptlets into the source directory.

# Keep the files identical to those of the Debian packages: no stripping, recompression or build-id links.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _binary_payload w9.zstdio
%global _buildhost localhost
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

Name: membership
Version: %{package_version}
Release: 1
Summary: Cluster membership, quorum, failover and locks
License: Apache-2.0 AND MIT AND BSD-3-Clause
# OpenSSL and libqb are loaded at run time, so rpm cannot detect them. Their sonames, unlike their package names, are the same everywhere.
AutoReqProv: no
Requires: glibc >= %{glibc_floor}
Requires: libssl.so.3()(64bit)
Requires: bash
Requires: coreutils
Recommends: ca-certificates
Recommends: nftables

%description
Membership is a high-availability cluster layer. It provides cluster
membership, quorum, failover of virtual IPs and services, fencing (STONITH)
and distributed locks.

This package contains the cluster daemon (membershipd), the resource executor
(membership-keeper), the web page (membership-page) and the command-line tool
(mbr).

%package corosync
Summary: Run Pacemaker and other corosync clients on Membership
AutoReqProv: no
Requires: membership = %{version}-%{release}
Requires: corosync >= 3.1
Requires: libqb.so.100()(64bit)
Requires: (policycoreutils-python-utils if selinux-policy)

%description corosync
membership-corosync serves the cpg, quorum, votequorum, cmap and cfg
interfaces of corosync from a Membership cluster. While this package is
installed, corosync.service starts it instead of corosync.

%package debuginfo
Summary: Debug symbols for membership
AutoReqProv: no
Requires: membership = %{version}-%{release}

%description debuginfo
Debug symbols for the programs of membership and membership-corosync.

%install
cp -a "%{_sourcedir}"/files/*/. "%{buildroot}"

%post -f %{_sourcedir}/membership.post
%posttrans -f %{_sourcedir}/membership.posttrans
%preun -f %{_sourcedir}/membership.preun
%postun -f %{_sourcedir}/membership.postun

%post corosync -f %{_sourcedir}/membership-corosync.post
%posttrans corosync -f %{_sourcedir}/membership-corosync.posttrans
%preun corosync -f %{_sourcedir}/membership-corosync.preun
%postun corosync -f %{_sourcedir}/membership-corosync.postun

%files -f %{_sourcedir}/membership.list
%files corosync -f %{_sourcedir}/membership-corosync.list
%files debuginfo -f %{_sourcedir}/membership-debuginfo.list
