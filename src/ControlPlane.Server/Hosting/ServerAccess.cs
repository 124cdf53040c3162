using System.Security.Cryptography.X509Certificates;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Backups.Clusters;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Health.Objects;
using ControlPlane.Health.Problems;
using ControlPlane.Health.Surveys;
using ControlPlane.Replica;
using ControlPlane.Server.Security;

namespace ControlPlane.Server.Hosting;

/// <summary>Gives the dashboard and the health rules access to this server.</summary>
internal sealed class ServerAccess(
    ApiServerHost api, IReplicatedStore store, PkiDirectory identity, SurveyMonitor surveys) : IServerAccess
{
    public async Task<IReadOnlyList<StatusTable>> ReadFactsAsync(CancellationToken cancellationToken) =>
    [
        Servers(),
        new("Certificates", "of this server", ["Certificate", "Expires"],
        [
            ["cluster CA", ExpiryOf(identity.AuthorityPem)],
            ["server", ExpiryOf(identity.Server.CertificatePem)],
            ["administrator", ExpiryOf(identity.Admin.CertificatePem)],
        ]),
        // Read at this server's local revision, because the page matters most when there is no leader.
        new("Plug-ins", "", PluginTable.Columns,
            await PluginTable.ReadAsync(api.Client, api.Revisions.Newest, cancellationToken)),
    ];

    public IEnumerable<FailingWebhook> FailingWebhooks => api.FailingWebhooks().Select(failure =>
        new FailingWebhook(
            failure.Id.Configuration, failure.Id.Revision, failure.Id.Name, failure.Cause, failure.Since));

    public IEnumerable<ClusterProblem> Problems => store.Members.Select(ProblemOf)
        .Prepend(ServerProblems.OfSelf(api.StaleReason, TimeProvider.System.GetUtcNow())).Append(BackupProblem())
        .OfType<ClusterProblem>().Concat(surveys.Problems);

    public void RequestSurvey() => surveys.Request();

    public string? WriterOf(long revision) => api.WriterOf(revision);

    private static ClusterProblem? ProblemOf(MemberStatus member) => ServerProblems.OfMember(
        member.Name, member.PeerAddress, member.HasStarted ? member.UnreachableSince : null, member.IsDiskFull,
        TimeProvider.System.GetUtcNow());

    private ClusterProblem? BackupProblem()
    {
        var error = api.FindLocally(BackupScheduler.StatusKey).TextOrNull("data", "lastError");
        return ServerProblems.OfBackup(BackupScheduler.StatusKey, error, TimeProvider.System.GetUtcNow());
    }

    private static string ExpiryOf(string pem)
    {
        using var certificate = X509Certificate2.CreateFromPem(pem);
        var end = certificate.NotAfter.ToUniversalTime();
        return $"{end:yyyy-MM-dd}, in {(end - TimeProvider.System.GetUtcNow()).Days} days";
    }

    private StatusTable Servers()
    {
        var members = store.Members;
        var leadership = store.Leadership;
        var newest = members.Max(member => member.MatchIndex);
        return new("Servers", $"term {leadership.Term} · this server runs version {Product.Version}",
            ["Server", "Role", "State", "Lag"],
            [.. members.Select(member => (string[])
            [
                member.Id == leadership.Self ? $"{member.Name} (this server)" : member.Name,
                member.Role.ToString().ToLowerInvariant(),
                member switch
                {
                    { HasStarted: false } => "not started",
                    { IsStalled: true } => "✕ stalled",
                    { UnreachableSince: null } => "reachable",
                    _ => "✕ unreachable",
                },
                newest - member.MatchIndex is { } lag ? $"{lag} entries" : "shown on the leader",
            ])]);
    }
}
