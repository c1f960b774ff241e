# A cluster of three on Kubernetes, with the image of examples/Containerfile.  See docs/reference/external-dcs.md.
#   kubectl create secret generic batman --from-literal=PATRONI_SUPERUSER_PASSWORD=... \
#       --from-literal=PATRONI_REPLICATION_PASSWORD=... --from-literal=PATRONI_RESTAPI_PASSWORD=...
#   kubectl apply -f kubernetes.yml
apiVersion: v1
kind: ServiceAccount
metadata: {name: batman}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: batman}
rules:
  - {apiGroups: [""], resources: [pods], verbs: [get, list, watch, patch]}
  - {apiGroups: [""], resources: [configmaps], verbs: [get, list, watch, patch, create]}
  # With use_endpoints, in the place of the line before:
  # - {apiGroups: [""], resources: [endpoints], verbs: [get, list, watch, patch, create]}
  # - {apiGroups: [""], resources: [services], verbs: [create]}
  # With bypass_api_service, in a Role of the namespace "default":
  #   - {apiGroups: [""], resources: [endpoints], resourceNames: [kubernetes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: batman}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: batman}
subjects: [{kind: ServiceAccount, name: batman}]
---
apiVersion: v1
kind: Service
metadata: {name: batman}
spec:
  selector: {application: patroni, cluster-name: batman, role: primary}
  ports: [{port: 5432}]
---
apiVersion: v1
kind: Service
metadata: {name: batman-replicas}
spec:
  selector: {application: patroni, cluster-name: batman, role: replica}
  ports: [{port: 5432}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: batman-file}
data:
  patroni.yml: |
    scope: batman
    kubernetes:
      labels: {application: patroni}
    restapi:
      listen: 0.0.0.0:8008
    bootstrap:
      dcs:
        synchronous_mode: true
        postgresql: {use_pg_rewind: true}
      initdb: [encoding: UTF8, data-checksums]
    postgresql:
      listen: 0.0.0.0:5432
      data_dir: /var/lib/postgresql/volume/data
      pgpass: /tmp/pgpass
      pg_hba:
        - local all all peer map=pod
        - host all,replication all all scram-sha-256
      pg_ident:
        - pod /.* postgres              # whichever user the container runs as
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: batman}
spec:
  replicas: 3
  serviceName: batman
  podManagementPolicy: Parallel       # after an outage any of them may be the one that can lead
  selector:
    matchLabels: {application: patroni, cluster-name: batman}
  template:
    metadata:
      labels: {application: patroni, cluster-name: batman}
    spec:
      serviceAccountName: batman
      terminationGracePeriodSeconds: 120
      securityContext: {runAsNonRoot: true, fsGroup: 999, fsGroupChangePolicy: OnRootMismatch, seccompProfile: {type: RuntimeDefault}}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {matchLabels: {application: patroni, cluster-name: batman}}
      containers:
        - name: postgres
          image: patroni-bgw:1.6.0
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          envFrom: [{secretRef: {name: batman}}]
          env:
            - {name: PATRONI_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: PATRONI_KUBERNETES_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: PATRONI_RESTAPI_CONNECT_ADDRESS, value: "$(POD_IP):8008"}
            - {name: PATRONI_POSTGRESQL_CONNECT_ADDRESS, value: "$(POD_IP):5432"}
            - {name: PATRONI_RESTAPI_USERNAME, value: admin}
            - {name: PATRONI_SUPERUSER_USERNAME, value: postgres}
            - {name: PATRONI_REPLICATION_USERNAME, value: replicator}
            - {name: PGUSER, value: postgres}
          readinessProbe: {httpGet: {path: /readiness, port: 8008}, periodSeconds: 2}
          volumeMounts:
            - {name: data, mountPath: /var/lib/postgresql/volume}
            - {name: file, mountPath: /etc/patroni_bgw}
            - {name: memory, mountPath: /dev/shm}
            - {name: socket, mountPath: /run/postgresql}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: file, configMap: {name: batman-file}}
        - {name: memory, emptyDir: {medium: Memory}}
        - {name: socket, emptyDir: {}}
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
