services:
  migrate:
    image: busybox:1.36
    entrypoint: sh -c
    command: ['echo "migrated $$DATABASE"']
    environment:
      DATABASE: ${SHOP_DATABASE:-shop}
    restart: no
