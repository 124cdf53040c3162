services:
  migrate:
    image: busybox:1.36
    entrypoint: sh -c
    command: ['echo "migrated $$DATABASE" >>/var/tmp/shop/log; cat /var/tmp/shop/log']
    environment:
      DATABASE: ${SHOP_DATABASE:-shop}
    volumes: [history:/var/tmp/shop]
    restart: no
volumes:
  history:
