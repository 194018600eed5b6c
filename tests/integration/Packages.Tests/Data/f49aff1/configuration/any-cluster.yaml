listen: "127.0.0.1:5403"
tls: { ca: tls/ca.pem, certificate: tls/node.pem, key: tls/node.key }
clusters: any
