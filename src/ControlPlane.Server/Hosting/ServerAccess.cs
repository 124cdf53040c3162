using System.Security.Cryptography.X509Certificates;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Resources;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Platform;
using ControlPlane.Replica;
using ControlPlane.Server.Backups;
using ControlPlane.Server.Security;

namespace ControlPlane.Server.Hosting;

/// <summary>Gives the dashboard access to this server.</summary>
internal sealed class ServerAccess(ApiServerHost api, IReplicatedStore store, PkiDirectory identity) : IServerAccess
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

    public IEnumerable<ClusterProblem> Problems =>
        store.Members.Select(ProblemOf).Append(BackupProblem()).OfType<ClusterProblem>();

    public string? WriterOf(long revision) => api.WriterOf(revision);

    // A learner that has never started is still being set up.
    private static ClusterProblem? ProblemOf(MemberStatus member)
    {
        var subject = $"server/{member.Name}";
        var about = new ResourceKey(Node.Resource, null, subject);
        if (member is { HasStarted: true, UnreachableSince: { } since })
        {
            var reason = $"It does not respond at {member.PeerAddress}. The cluster needs a majority of its servers.";
            return new(about, ProblemRank.NodeLost, "is unreachable", reason, null, "controlplane doctor", since)
            {
                Subject = subject,
            };
        }

        if (!member.IsDiskFull) return null;
        return new(about, ProblemRank.NodeLost, "has a full disk", "It cannot write its log until space is freed.",
            null, "controlplane doctor", TimeProvider.System.GetUtcNow())
        {
            Subject = subject,
        };
    }

    private ClusterProblem? BackupProblem()
    {
        var key = BackupScheduler.StatusKey;
        if (api.FindLocally(key).TextOrNull("data", "lastError") is not { } error) return null;
        return new(key, ProblemRank.BackupFailed, "is failing", error, null, "controlplane doctor",
            TimeProvider.System.GetUtcNow())
        {
            Subject = "the cluster's backup",
        };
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
                    { UnreachableSince: null } => "reachable",
                    _ => "✕ unreachable",
                },
                newest - member.MatchIndex is { } lag ? $"{lag} entries" : "shown on the leader",
            ])]);
    }
}
