watchNamespaces: [shop, billing]
uninstall:
  policy: Delete
defaultBroker: shop/bus
