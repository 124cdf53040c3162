#:package ControlPlane.Plugin@0
#:property PublishAot=false
#:property NuGetAudit=false

return await Plugin.RunAsync(args);

[Resource("example.dev/v1", "nightlybackups")]
public sealed record NightlyBackup : Custom<NightlyBackup, NightlyBackupSpec, NightlyBackupStatus>;

public sealed record NightlyBackupSpec(
    [Description("The host that keeps the backups.")] string Target,
    [Description("The folder to copy.")] string Folder,
    [Column] string Schedule = "0 3 * * *",
    bool Suspend = false);

public sealed record NightlyBackupStatus(
    [Column, Description("The address of the target, as DNS has it today.")] string? Address,
    [Column("Last")] DateTimeOffset? LastSuccess);

public sealed class NightlyBackups : IReconciler<NightlyBackup>
{
    public static Interest Interest => Interest.For<NightlyBackup>().Owns<CronJob>();

    public Plan Reconcile(NightlyBackup backup, World world)
    {
        // An external call, made once a day for each target. No backup is planned until it returns.
        var (target, today) = (backup.Spec.Target, $"{world.Now:yyyy-MM-dd}");
        var plan = new Plan()
            .Call("address", $"{target} on {today}", cancelled => AddressOfAsync(target, cancelled))
            .RequeueAfter(world.Now.Date.AddDays(1) - world.Now.UtcDateTime);
        if (world.CallResult("address", $"{target} on {today}") is not { } address) return plan;

        var job = Manifest.Of<CronJob>($$"""
            spec:
              schedule: {{backup.Spec.Schedule}}
              suspend: {{backup.Spec.Suspend}}
              concurrencyPolicy: Forbid
              jobTemplate:
                spec:
                  backoffLimit: 2
                  template:
                    metadata:
                      annotations:
                        controlplane.dev/runtime: process # the folder and the programs are the machine's
                    spec:
                      restartPolicy: Never
                      containers:
                      - name: copy
                        image: alpine:3
                        command: [sh, -c, 'tar cz "$FOLDER" | nc "$ADDRESS" 7000']
                        env:
                        - name: FOLDER
                          value: {{backup.Spec.Folder}}
                        - name: ADDRESS
                          value: {{address}}
            """);
        var last = world.OwnedBy<CronJob>(backup).Select(job => job.Status.LastSuccessfulTime).FirstOrDefault();
        return plan.Own(backup, job).SetStatus(backup, backup with { Status = new(address, last) });
    }

    private static async Task<string> AddressOfAsync(string host, CancellationToken cancellationToken) =>
        (await System.Net.Dns.GetHostAddressesAsync(host, cancellationToken))[0].ToString();
}
