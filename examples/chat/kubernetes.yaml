# Three instances as a StatefulSet. README.md says how to start them.
apiVersion: v1
kind: Service
metadata:
  name: chat-peers
spec:
  clusterIP: None
  # An instance becomes ready only after it has found its peers, so their names must resolve before that.
  publishNotReadyAddresses: true
  selector: { app: chat }
  ports:
    - { name: cluster, port: 5405, protocol: UDP }
    - { name: transfer, port: 5405, protocol: TCP }
---
apiVersion: v1
kind: Service
metadata:
  name: chat
spec:
  selector: { app: chat }
  ports:
    - { name: http, port: 80, targetPort: http }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: chat
spec:
  serviceName: chat-peers
  # Before you lower this, change the voters; see README.md.
  replicas: 3
  # The default starts the second pod when the first is ready, and one instance of three never is.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: chat }
  template:
    metadata:
      labels: { app: chat }
    spec:
      securityContext: { runAsNonRoot: true, fsGroup: 1000, fsGroupChangePolicy: OnRootMismatch }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: { app: chat }
      containers:
        - name: chat
          image: registry.example/chat:1.0.0
          ports:
            - { name: http, containerPort: 8080 }
            - { name: cluster, containerPort: 5405, protocol: UDP }
            - { name: transfer, containerPort: 5405, protocol: TCP }
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - { name: SELF, value: "$(POD_NAME).chat-peers" }
            - { name: PEERS, value: "chat-0.chat-peers,chat-1.chat-peers,chat-2.chat-peers" }
            # The volume below must have a little more than twice this. It counts only when the store is created.
            - { name: STORE_MIB, value: "256" }
          envFrom:
            - secretRef: { name: chat }
          startupProbe:
            httpGet: { path: /live, port: http }
            periodSeconds: 2
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /live, port: http }
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /ready, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
          # No CPU limit: a throttled instance delays the writes of all.
          resources:
            requests: { cpu: 250m, memory: 256Mi }
          volumeMounts:
            - { name: state, mountPath: /var/lib/chat }
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 1Gi }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: chat
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: chat }
