namespace ControlPlane.Conformance;

/// <summary>Debian's PostgreSQL as the host process <c>db-0</c>, with its data on the claim <c>data-db-0</c>.</summary>
internal static class PostgresPod
{
    /// <summary>The arguments of kubectl that precede an SQL statement.</summary>
    public const string Query = "exec db-0 -- psql -qAtc";

    /// <summary>Returns a StatefulSet. Skips the test without root or PostgreSQL.</summary>
    public static string Manifest(string storageClass)
    {
        const string Root = "/usr/lib/postgresql";
        var version = !Directory.Exists(Root) ? null
            : Directory.GetDirectories(Root).FirstOrDefault(path => File.Exists($"{path}/bin/initdb"));
        Assert.SkipUnless(Environment.IsPrivilegedProcess && version is not null, "needs root and PostgreSQL");
        return $$"""
            apiVersion: apps/v1
            kind: StatefulSet
            metadata: {name: db}
            spec:
              selector: {matchLabels: {app: db} }
              template:
                metadata: {labels: {app: db}, annotations: {controlplane.dev/runtime: process} }
                spec:
                  securityContext: {runAsUser: 65534, runAsGroup: 65534}
                  containers:
                  - name: postgres
                    image: localhost/postgres
                    imagePullPolicy: Never
                    command:
                    - sh
                    - -ec
                    - |
                      [ -e $PGDATA ] || { rm -rf $PGDATA.new; initdb -NU postgres $PGDATA.new; mv $PGDATA.new $PGDATA; }
                      chmod 700 $PGDATA; rm -f $PGDATA/postmaster.pid
                      exec postgres -h '' -k /tmp
                    env:
                    - {name: PATH, value: "{{version}}/bin:/usr/sbin:/usr/bin:/bin"}
                    - {name: PGDATA, value: /tmp/data/pgdata}
                    - {name: PGHOST, value: /tmp}
                    - {name: PGUSER, value: postgres}
                    readinessProbe: {exec: {command: [pg_isready]}, periodSeconds: 1, timeoutSeconds: 10}
                    volumeMounts: [{name: data, mountPath: /tmp/data}]
              volumeClaimTemplates:
              - metadata: {name: data}
                spec:
                  storageClassName: {{storageClass}}
                  accessModes: [ReadWriteOnce]
                  resources: {requests: {storage: 20Gi} }
            """;
    }
}
