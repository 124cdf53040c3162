using System.Text.Json;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Cli.Backups;
using ControlPlane.Controllers.PersistentVolumes;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.Backups;

public sealed class RecoveryPlanTests
{
    private const string Database = "shop.postgres-15";

    [Theory]
    [InlineData("uploads@ready", "uploads", "")]
    [InlineData("uploads@down", "uploads", "")]
    [InlineData("uploads@reused", "uploads", "uploads.at-latest.0")]
    [InlineData("uploads@reported", "uploads", "uploads.at-latest.0")]
    [InlineData("uploads@young", "uploads", "has registered anew")]
    [InlineData("uploads@confirmed", "uploads", "")]
    [InlineData("uploads@fenced", "uploads", "uploads.at-latest.0")]
    [InlineData("uploads@deleted", "uploads:earlier uploads", "uploads.at-latest.1")]
    [InlineData("uploads@deleted", "uploads uploads:later", "may have been empty")]
    [InlineData("uploads@deleted", "other", "has no backup")]
    [InlineData("shop.build-cache@deleted", "other", "needs no backup")]
    [InlineData("DB@deleted", "DB shop.postgres-17:later", "shop.postgres-17.at-latest.1 by shop-postgres")]
    [InlineData("DB@deleted DB.b@deleted DB.c@deleted", "DB", "by shop-postgres, discarding")]
    [InlineData("DB@deleted DB.b@fenced DB.c@deleted", "DB", "by shop-postgres$")]
    [InlineData("DB@deleted DB.b@down DB.c@ready", "DB", "^member a by shop-postgres$")]
    [InlineData("DB@ready DB.b@ready DB.c@reused", "DB", "^member c by shop-postgres$")]
    [InlineData("DB@ready DB.b@ready DB.c@fenced", "DB", "rebuild postgres c")]
    [InlineData("DB@ready DB.c@deleted", "DB", "rebuild postgres c")]
    public void A_claim_is_restored_only_if_it_is_lost_and_its_history_is_certain(
        string claims, string histories, string expected)
    {
        var placed = claims.Replace("DB", Database).Split().Select(text => text.Split('@')).ToList();
        var stored = histories.Replace("DB", Database).Split().Select(HistoryOf).ToList();
        var server = new DatabaseServer { Metadata = new() { Namespace = "ns", Name = "shop-postgres" } };
        var fence = $"{{key: {Node.OutOfServiceTaint}, effect: NoExecute}}";
        List<Node> nodes = [NodeOf("ready", "True"), NodeOf("down", "Unknown"), NodeOf("fenced", "Unknown", fence)];
        string[] younger = ["reused", "reported", "young", "confirmed"];
        nodes.AddRange(younger.Select(name => NodeOf(name, "True", year: 2031)));
        var planner = new RecoveryPlan([.. placed.Select(one => ClaimOf(one[0]))],
            [.. placed.Select(one => VolumeOf(one[0], one[1]))], nodes, [server], stored);
        List<LostClaim> plan = [.. planner.Find(), .. planner.FindDoubtful([])];
        if (expected == "")
        {
            Assert.Empty(plan);
            return;
        }

        var step = Assert.Single(plan);
        Assert.Matches(expected, step.Advice ?? Describe(step));
    }

    [Fact]
    public void A_member_is_not_rebuilt_while_each_node_has_another()
    {
        string[] names = [Database, $"{Database}.b", $"{Database}.c"];
        var server = new DatabaseServer { Metadata = new() { Namespace = "ns", Name = "shop-postgres" } };
        List<PersistentVolume> volumes = [.. names.Zip(["one", "two", "deleted"], VolumeOf)];
        List<Node> nodes = [NodeOf("one", "True"), NodeOf("two", "True"), NodeOf("down", "Unknown")];

        var step = Assert.Single(new RecoveryPlan([.. names.Select(ClaimOf)], volumes, nodes, [server], []).Find());

        Assert.False(step.IsRecovered);
        Assert.Contains("add a host", step.Advice);
    }

    private static string Describe(LostClaim step)
    {
        var source = step.RebuiltMember is { } member ? $"member {member}" : step.BackupName;
        return $"{source} by {step.Server}{(step.DiscardsStandbys ? ", discarding" : "")}";
    }

    private static BackupHistory HistoryOf(string text, int index)
    {
        var parts = text.Split(':');
        var time = DateTimeOffset.UnixEpoch.AddDays(index);
        return new($"{index}", "ns", "uid", parts[0], time, time)
        {
            ClaimUids = [parts[^1]],
            Version = DatabaseClaimName.Parse(parts[0])?.Version,
        };
    }

    private static Node NodeOf(string name, string ready, string taint = "", int year = 2029) => TestPipeline.Parse(
        $"metadata: {{name: {name}, creationTimestamp: '{year}-01-01T00:00:00Z'}}, spec: {{taints: [{taint}]}}, "
        + $"status: {{conditions: [{{type: Ready, status: '{ready}'}}]}}").Deserialize(Node.TypeInfo)!;

    private static PersistentVolumeClaim ClaimOf(string name)
    {
        var labels = !name.StartsWith(Database) ? "" : $"{AppLabels.Database}: postgres"
            + (name == Database ? "" : $", {DatabaseMembers.MemberLabel}: {name[^1]}");
        return TestPipeline.Parse($"metadata: {{name: {name}, namespace: ns, uid: {name}, labels: {{{labels}}}}}, "
            + $"spec: {{volumeName: {name}, resources: {{requests: {{storage: 1Gi}}}}}}")
            .Deserialize(PersistentVolumeClaim.TypeInfo)!;
    }

    private static PersistentVolume VolumeOf(string claim, string node)
    {
        var document = VolumeDocument.OfDirectory(ClaimOf(claim), new StorageClass(), node);
        document["metadata"]!["name"] = claim;
        document.Metadata()["creationTimestamp"] = "2030-01-01T00:00:00Z";
        var annotations = document.Metadata().ObjectOrNew("annotations");
        if (node == "reused") annotations[LocalVolumeAnnotations.NodeLost] = "true";
        if (node == "confirmed") annotations[LocalVolumeAnnotations.NodeLost] = "false";
        if (node == "reported") document.ObjectOrNew("status")["message"] = PersistentVolume.OnOtherHost;
        return document.Deserialize(PersistentVolume.TypeInfo)!;
    }
}
