# The .deb and .rpm packages. scripts/dist.sh sets the variables; FILES is an unpacked archive.
name: reprise
version: ${VERSION}
arch: ${ARCH}
section: net
maintainer: The Reprise authors
license: Apache-2.0
description: |
  Durable orchestrations on a cluster of equal nodes
  This package has the command "reprise", and a systemd unit that runs one node.
umask: 0o022

contents:
  - {src: "${FILES}/reprise", dst: /usr/bin/reprise, expand: true}
  - {src: packaging/reprise.service, dst: /usr/lib/systemd/system/reprise.service, file_info: {mode: 0644}}
  - {dst: /etc/reprise, type: dir}
  - {src: packaging/reprise.yaml, dst: /etc/reprise/reprise.yaml, type: config|noreplace, file_info: {mode: 0644}}
  - {src: "${FILES}/completions/reprise.bash", dst: /usr/share/bash-completion/completions/reprise, expand: true}
  - {src: "${FILES}/completions/reprise.fish", dst: /usr/share/fish/vendor_completions.d/reprise.fish, expand: true}
  - {src: "${FILES}/completions/reprise.zsh", dst: /usr/share/zsh/vendor-completions/_reprise, expand: true, packager: deb}
  - {src: "${FILES}/completions/reprise.zsh", dst: /usr/share/zsh/site-functions/_reprise, expand: true, packager: rpm}
  - {dst: /usr/share/doc/reprise, type: dir}
  - {src: "${FILES}/docs", dst: /usr/share/doc/reprise/docs, type: tree, expand: true}
  - {src: "${FILES}/LICENSE", dst: /usr/share/doc/reprise/copyright, expand: true}
  - {src: "${FILES}/licenses", dst: /usr/share/doc/reprise/licenses, type: tree, expand: true}

# No package owns /var/lib/reprise, so no removal deletes it. systemd creates it at the first start.
scripts:
  postinstall: packaging/postinstall.sh
  preremove: packaging/preremove.sh

# These have useradd.
overrides:
  deb: {depends: [passwd]}
  rpm: {depends: [/usr/sbin/useradd]}
