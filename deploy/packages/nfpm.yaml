# The .deb and .rpm packages. scripts/package sets the variables, and gathers the files.
name: meridian
arch: ${PACKAGE_ARCH}
version: ${PACKAGE_VERSION}
version_schema: none
section: net
maintainer: The Meridian authors
description: A node of an edge-distributed SFU mesh for audio and video calls
homepage: https://github.com/meridian-sfu/meridian
license: Apache-2.0
depends: [systemd]
recommends: [ffmpeg]
rpm: {buildhost: meridian}
contents:
  - {src: meridian, dst: /usr/bin/meridian}
  - {src: meridian.service, dst: /usr/lib/systemd/system/meridian.service}
  - {src: meridian.sysusers.conf, dst: /usr/lib/sysusers.d/meridian.conf}
  - {src: meridian.sysctl.conf, dst: /usr/lib/sysctl.d/60-meridian.conf}
  - {dst: /etc/meridian, type: dir}
  - {dst: /usr/share/doc/meridian, type: dir}
  - {src: meridian.yaml, dst: /usr/share/doc/meridian/meridian.yaml}
  - {src: LICENSE, dst: /usr/share/doc/meridian/copyright}
  - {src: NOTICE, dst: /usr/share/doc/meridian/NOTICE}
scripts:
  postinstall: postinstall
  preremove: preremove
