terraform {
  required_providers {
    kubernetes = { source = "registry.terraform.io/hashicorp/kubernetes" }
  }
}

provider "kubernetes" { config_path = "kubeconfig" }

variable "revision" { type = number }
variable "port" { type = number }

locals {
  namespace = kubernetes_namespace_v1.shop.metadata[0].name
  labels    = { revision = var.revision }
}

resource "kubernetes_namespace_v1" "shop" {
  metadata {
    name   = "shop"
    labels = local.labels
  }
}

resource "kubernetes_service_account_v1" "robot" {
  metadata {
    name      = "robot"
    namespace = local.namespace
    labels    = local.labels
  }
}

resource "kubernetes_config_map_v1" "settings" {
  metadata {
    name      = "settings"
    namespace = local.namespace
    labels    = local.labels
  }
  data = local.labels
}

resource "kubernetes_secret_v1" "password" {
  metadata {
    name      = "password"
    namespace = local.namespace
    labels    = local.labels
  }
  data = local.labels
}

resource "kubernetes_role_v1" "reader" {
  metadata {
    name      = "reader"
    namespace = local.namespace
    labels    = local.labels
  }
  rule {
    api_groups = [""]
    resources  = ["pods"]
    verbs      = ["get"]
  }
}

resource "kubernetes_role_binding_v1" "reader" {
  metadata {
    name      = "reader"
    namespace = local.namespace
    labels    = local.labels
  }
  role_ref {
    api_group = "rbac.authorization.k8s.io"
    kind      = "Role"
    name      = kubernetes_role_v1.reader.metadata[0].name
  }
  subject {
    kind      = "ServiceAccount"
    name      = "robot"
    namespace = local.namespace
  }
}

resource "kubernetes_resource_quota_v1" "pods" {
  metadata {
    name      = "pods"
    namespace = local.namespace
    labels    = local.labels
  }
  spec { hard = { pods = 50 * var.revision } }
}

resource "kubernetes_persistent_volume_claim_v1" "data" {
  metadata {
    name      = "data"
    namespace = local.namespace
    labels    = local.labels
  }
  spec {
    access_modes = ["ReadWriteOnce"]
    resources { requests = { storage = "1Mi" } }
  }
}

resource "kubernetes_pod_v1" "bare" {
  metadata {
    name      = "bare"
    namespace = local.namespace
    labels    = local.labels
  }
  spec {
    service_account_name             = kubernetes_service_account_v1.robot.metadata[0].name
    termination_grace_period_seconds = 1
    container {
      name    = "main"
      image   = "localhost/none"
      command = ["sleep", "600"]
      volume_mount {
        name       = "data"
        mount_path = abspath("mounted")
      }
    }
    volume {
      name = "data"
      persistent_volume_claim { claim_name = "data" }
    }
  }
}

resource "kubernetes_deployment_v1" "web" {
  metadata {
    name      = "web"
    namespace = local.namespace
    labels    = local.labels
  }
  spec {
    replicas = var.revision
    selector { match_labels = { app = "web" } }
    template {
      metadata { labels = { app = "web" } }
      spec {
        termination_grace_period_seconds = 1
        container {
          name    = "main"
          image   = "localhost/none"
          command = ["sleep", "60${var.revision}"]
        }
      }
    }
  }
}

resource "kubernetes_deployment_v1" "single" {
  metadata {
    name      = "single"
    namespace = local.namespace
    labels    = local.labels
  }
  spec {
    strategy { type = "Recreate" }
    selector { match_labels = { app = "single" } }
    template {
      metadata { labels = { app = "single" } }
      spec {
        termination_grace_period_seconds = 1
        container {
          name    = "main"
          image   = "localhost/none"
          command = ["sleep", "60${var.revision}"]
        }
      }
    }
  }
}

resource "kubernetes_stateful_set_v1" "db" {
  metadata {
    name      = "db"
    namespace = local.namespace
    labels    = local.labels
  }
  spec {
    service_name = "db"
    selector { match_labels = { app = "db" } }
    template {
      metadata { labels = { app = "db" } }
      spec {
        termination_grace_period_seconds = 1
        container {
          name    = "main"
          image   = "localhost/none"
          command = ["sleep", "60${var.revision}"]
        }
      }
    }
    volume_claim_template {
      metadata { name = "data" }
      spec {
        access_modes = ["ReadWriteOnce"]
        resources { requests = { storage = "1Mi" } }
      }
    }
  }
}

resource "kubernetes_daemon_set_v1" "agent" {
  metadata {
    name      = "agent"
    namespace = local.namespace
    labels    = local.labels
  }
  spec {
    selector { match_labels = { app = "agent" } }
    template {
      metadata { labels = { app = "agent" } }
      spec {
        termination_grace_period_seconds = 1
        container {
          name    = "main"
          image   = "localhost/none"
          command = ["sleep", "60${var.revision}"]
        }
      }
    }
  }
}

resource "kubernetes_job_v1" "once" {
  metadata {
    name      = "once"
    namespace = local.namespace
    labels    = local.labels
  }
  spec {
    template {
      metadata { labels = { app = "once" } }
      spec {
        restart_policy                   = "Never"
        termination_grace_period_seconds = 1
        container {
          name    = "main"
          image   = "localhost/none"
          command = ["true"]
        }
      }
    }
  }
}

resource "kubernetes_cron_job_v1" "yearly" {
  metadata {
    name      = "yearly"
    namespace = local.namespace
    labels    = local.labels
  }
  spec {
    schedule = "0 0 ${var.revision} 1 *"
    job_template {
      metadata {}
      spec {
        template {
          metadata { labels = { app = "yearly" } }
          spec {
            restart_policy                   = "Never"
            termination_grace_period_seconds = 1
            container {
              name    = "main"
              image   = "localhost/none"
              command = ["true"]
            }
          }
        }
      }
    }
  }
}

resource "kubernetes_service_v1" "web" {
  metadata {
    name      = "web"
    namespace = local.namespace
    labels    = local.labels
  }
  spec {
    type     = "LoadBalancer"
    selector = { app = "web" }
    port {
      port        = var.port
      target_port = 8000 + var.revision
    }
  }
}

resource "kubernetes_service_v1" "db" {
  metadata {
    name      = "db"
    namespace = local.namespace
    labels    = local.labels
  }
  spec {
    cluster_ip = "None"
    selector   = { app = "db" }
    port { port = 5432 }
  }
}

resource "kubernetes_ingress_v1" "web" {
  metadata {
    name      = "web"
    namespace = local.namespace
    labels    = local.labels
  }
  wait_for_load_balancer = true
  spec {
    rule {
      host = "v${var.revision}.localhost"
      http {
        path {
          path = "/"
          backend {
            service {
              name = "web"
              port { number = var.port }
            }
          }
        }
      }
    }
  }
}

resource "kubernetes_horizontal_pod_autoscaler_v2" "web" {
  metadata {
    name      = "web"
    namespace = local.namespace
    labels    = local.labels
  }
  spec {
    max_replicas = 2 + var.revision
    scale_target_ref {
      api_version = "apps/v1"
      kind        = "Deployment"
      name        = "web"
    }
  }
}

resource "kubernetes_pod_disruption_budget_v1" "web" {
  metadata {
    name      = "web"
    namespace = local.namespace
    labels    = local.labels
  }
  spec {
    max_unavailable = 1
    selector { match_labels = { app = "web" } }
  }
}

resource "kubernetes_network_policy_v1" "db" {
  metadata {
    name      = "db"
    namespace = local.namespace
    labels    = local.labels
  }
  spec {
    policy_types = ["Ingress"]
    pod_selector { match_labels = { app = "db" } }
  }
}
