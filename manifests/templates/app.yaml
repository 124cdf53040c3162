# Replace the image and the host. `controlplane deploy --manifest` prints such an object for a directory.
apiVersion: controlplane.dev/v1
kind: App
metadata:
  name: shop
spec:
  image: ghcr.io/team/shop:2
  hosts: [shop.example.com]
  processes:
    web: gunicorn shop.wsgi --bind 0.0.0.0:$PORT
    release: python3 manage.py migrate
  settings:
    databases: {postgres: {version: 17}}
