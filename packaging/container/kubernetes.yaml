# Three nodes as a StatefulSet, and an application. docs/recipes/in-containers.md shows how to build the image and create the Secrets.
apiVersion: v1
kind: ConfigMap
metadata:
  name: membership
data:
  # Each pod selects its node by its host name.
  membership.yaml: |
    cluster: example
    key_file: /etc/membership-key/cluster.key
    nodes:
      - { name: membership-0, id: 1, links: ["membership-0.membership:5405"] }
      - { name: membership-1, id: 2, links: ["membership-1.membership:5405"] }
      - { name: membership-2, id: 3, links: ["membership-2.membership:5405"] }
    api:
      page: "0.0.0.0:7800"
      tcp: "0.0.0.0:7801"
      tls: { ca: /etc/membership-key/ca.pem, certificate: /etc/membership-key/node.pem, key: /etc/membership-key/node.key }
      roles: { app: ["cert:app"] }
---
apiVersion: v1
kind: Service
metadata:
  name: membership
spec:
  clusterIP: None
  # The pods must resolve each other before they can become ready.
  publishNotReadyAddresses: true
  selector: { app: membership }
  ports:
    - { name: ring, port: 5405, protocol: UDP }
    - { name: tripwire, port: 5405, protocol: TCP }
    - { name: page, port: 7800 }
    - { name: api, port: 7801 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: membership
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: membership }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: membership
spec:
  serviceName: membership
  replicas: 3
  # A new cluster has no quorum until all nodes have joined.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: membership }
  template:
    metadata:
      labels: { app: membership }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 90
      securityContext:
        runAsNonRoot: true
        runAsUser: 5405
        runAsGroup: 5405
        fsGroup: 5405
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app: membership }
      containers:
        - name: membershipd
          # Replace this with the name of the image in your registry.
          image: localhost/membership
          imagePullPolicy: IfNotPresent
          ports:
            - { name: page, containerPort: 7800 }
            - { name: api, containerPort: 7801 }
          # Set no CPU limit: a throttled daemon holds up the token, and the other nodes declare it failed.
          resources:
            requests: { cpu: 250m, memory: 256Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          startupProbe:
            httpGet: { path: /livez, port: page }
            periodSeconds: 2
            failureThreshold: 45
          livenessProbe:
            httpGet: { path: /livez, port: page }
            timeoutSeconds: 3
          # A rolling update continues only when the restarted node has quorum again.
          readinessProbe:
            httpGet: { path: "/readyz?quorum=required", port: page }
            periodSeconds: 2
          volumeMounts:
            - { name: configuration, mountPath: /etc/membership, readOnly: true }
            - { name: key, mountPath: /etc/membership-key, readOnly: true }
            - { name: run, mountPath: /run/membership }
            - { name: state, mountPath: /var/lib/membership }
      volumes:
        - name: configuration
          configMap: { name: membership, defaultMode: 0440 }
        - name: key
          secret: { secretName: membership-key, defaultMode: 0440 }
        - name: run
          emptyDir: { medium: Memory }
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 1Gi }
---
# Two instances, of which one leads. Replace the image and the command with your own: the SDKs read the same variables.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: app
spec:
  replicas: 2
  selector:
    matchLabels: { app: example }
  template:
    metadata:
      labels: { app: example }
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 5405
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: app
          image: localhost/membership
          imagePullPolicy: IfNotPresent
          command: [mbr, lock, run, leader, --lease, 10s, --, sh, -c, "echo leading; exec sleep infinity"]
          env:
            # List each pod. Behind one address, the client could not choose a daemon that has quorum.
            - name: MBR_SOCKET
              value: https://membership-0.membership:7801,https://membership-1.membership:7801,https://membership-2.membership:7801
            - { name: MBR_TLS_CA, value: /etc/membership-app/ca.pem }
            - { name: MBR_TLS_CERT, value: /etc/membership-app/app.pem }
            - { name: MBR_TLS_KEY, value: /etc/membership-app/app.key }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: certificate, mountPath: /etc/membership-app, readOnly: true }
      volumes:
        - name: certificate
          secret: { secretName: membership-app }
