#:package ControlPlane.Plugin@0
#:property PublishAot=false
#:property NuGetAudit=false

// controlplane plugin add tenant.cs --allow-in NAMESPACE
return await Plugin.RunAsync(args);

[Resource("example.dev/v1", "tenants")]
public sealed record Tenant : Custom<Tenant, TenantSpec, TenantStatus>;

public sealed record TenantSpec(
    [Description("The app's image. It gets DATABASE_URL.")] string Image,
    [Description("The shell command of its server.")] string Command,
    [Description("The shell command that runs on the schedule.")] string Cleanup,
    [Column] string Schedule = "0 4 * * *",
    [Description("The major version of PostgreSQL.")] int Postgres = 17);

public sealed record TenantStatus([Column] bool? Ready, Condition[] Conditions, long ObservedGeneration = -1);

public sealed record Condition(string Type, string Status);

public sealed class Tenants : IReconciler<Tenant>
{
    public static Interest Interest =>
        Interest.For<Tenant>().Owns<DatabaseServerResource>().Owns<Deployment>().Owns<CronJob>();

    public Plan Reconcile(Tenant tenant, World world)
    {
        var name = tenant.Metadata.Name;

        // A database's name ends in its engine.
        var databaseName = $"{name}-postgres";
        var urlSecret = $"{databaseName}-url";
        var database = Manifest.Of<DatabaseServerResource>($$"""
            metadata:
              name: {{databaseName}}
            spec:
              engine: postgres
              version: {{tenant.Spec.Postgres}}
              clients:
              - podSelector:
                  matchLabels:
                    tenant: {{name}}
            """);
        var server = Manifest.Of<Deployment>($$"""
            spec:
              selector:
                matchLabels:
                  tenant: {{name}}
                  role: server
              template:
                metadata:
                  labels:
                    tenant: {{name}}
                    role: server
                spec:
                  containers:
                  - name: main
                    image: {{tenant.Spec.Image}}
                    command:
                    - /bin/sh
                    - -c
                    - {{tenant.Spec.Command}}
                    env:
                    - name: DATABASE_URL
                      valueFrom:
                        secretKeyRef:
                          name: {{urlSecret}}
                          key: url
            """);
        var cleanup = Manifest.Of<CronJob>($$"""
            spec:
              schedule: {{tenant.Spec.Schedule}}
              concurrencyPolicy: Forbid
              jobTemplate:
                spec:
                  template:
                    metadata:
                      labels:
                        tenant: {{name}}
                    spec:
                      restartPolicy: Never
                      containers:
                      - name: main
                        image: {{tenant.Spec.Image}}
                        command:
                        - /bin/sh
                        - -c
                        - {{tenant.Spec.Cleanup}}
                        env:
                        - name: DATABASE_URL
                          valueFrom:
                            secretKeyRef:
                              name: {{urlSecret}}
                              key: url
            """);
        var isReady = world.OwnedBy<DatabaseServerResource>(tenant).Any(IsReady)
            && world.OwnedBy<Deployment>(tenant).Any(one => one.Status.ReadyReplicas > 0);
        var ready = new Condition("Ready", isReady ? "True" : "False");
        var status = new TenantStatus(isReady, [ready], tenant.Metadata.Generation);
        return new Plan().Own(tenant, database, server, cleanup).SetStatus(tenant, tenant with { Status = status });
    }

    private static bool IsReady(DatabaseServerResource database) =>
        database.Status?["conditions"] is JsonArray conditions
        && conditions.Any(one => (string?)one?["type"] == "Ready" && (string?)one["status"] == "True");
}
