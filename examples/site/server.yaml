# One run behind an ingress (docs/sites.md), from the image of docker/Dockerfile. Admit the sites, and then:
#   kubectl create configmap study --from-file=study.ini
#   kubectl create configmap admitted --from-file=keys/clients
#   kubectl create secret generic server-key --from-file=keys/secret/server.key
# The claim `results` gets the run's folder, and the secret `study-tls` has the ingress's certificate.
apiVersion: batch/v1
kind: Job
metadata:
  name: server
spec:
  template:
    metadata:
      labels: {app: server}
    spec:
      restartPolicy: OnFailure
      securityContext: {runAsUser: 1000, fsGroup: 1000}
      containers:
        - name: server
          image: gossamer
          command: [gossamer, server, /study/study.ini]
          args:
            - --server.listen=ws://0.0.0.0:8080
            - --security.key_file=/key/server.key
            - --security.clients=/admitted
            - --run.out=/results/study
            - --run.resume
            - --server.end_clients=false
          volumeMounts:
            - {name: study, mountPath: /study}
            - {name: admitted, mountPath: /admitted}
            - {name: key, mountPath: /key, readOnly: true}
            - {name: results, mountPath: /results}
      volumes:
        - name: study
          configMap: {name: study}
        - name: admitted
          configMap: {name: admitted}
        - name: key
          secret: {secretName: server-key}
        - name: results
          persistentVolumeClaim: {claimName: results}
---
apiVersion: v1
kind: Service
metadata:
  name: server
spec:
  selector: {app: server}
  ports:
    - port: 8080
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: server
spec:
  tls:
    - hosts: [study.example.org]
      secretName: study-tls
  rules:
    - host: study.example.org
      http:
        paths:
          - path: /gossamer
            pathType: Prefix
            backend:
              service:
                name: server
                port: {number: 8080}
