#:package ControlPlane.Plugin@0.2.0
#:property PublishAot=false
#:property NuGetAudit=false

return await Plugin.RunAsync(args);

// A plug-in that knows nothing of generations or conditions, like the scaffold.
[Resource("test.dev/v1", "reports")]
public sealed record Report : Custom<Report, ReportSpec, ReportStatus>;

public sealed record ReportSpec(string Schedule = "0 0 1 1 *", bool Throws = false, bool Works = true);

public sealed record ReportStatus(bool Ready);

public sealed class Reports : IReconciler<Report>
{
    public static Interest Interest => Interest.For<Report>().Owns<CronJob>();

    public Plan Reconcile(Report report, World world)
    {
        if (report.Spec.Throws) throw new InvalidOperationException("no template");
        var schedule = Manifest.Of<CronJob>($$"""
            spec:
              schedule: "{{report.Spec.Schedule}}"
              jobTemplate:
                spec:
                  template:
                    spec:
                      restartPolicy: Never
                      containers:
                      - name: c
                        image: none
            """);
        return new Plan().Own(report, schedule).SetStatus(report, report with { Status = new(report.Spec.Works) });
    }
}
