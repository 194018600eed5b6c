# Three nodes as a StatefulSet. docs/recipes/in-containers.md shows how to build the image and create the Secret membership-key.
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
    api: { page: "0.0.0.0:7800" }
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
          configMap: { name: membership }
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
