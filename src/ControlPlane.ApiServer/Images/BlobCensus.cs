using System.Text.Json.Nodes;
using ControlPlane.Replica;

namespace ControlPlane.ApiServer.Images;

/// <summary>What one server lacks of the blobs that images need.</summary>
/// <param name="Member">Its member ID.</param>
/// <param name="Problem">Why it cannot store them, or null if it can.</param>
internal sealed record BlobReport(string Member, IReadOnlySet<BlobId> Missing, string? Problem)
{
    public static BlobReport Parse(JsonNode? document) => new(
        document.Text("member"),
        document.Items("missing").Select(blob => BlobId.TryParse(blob.Text("namespaceUid"), blob.Text("digest")))
            .OfType<BlobId>().ToHashSet(),
        document.TextOrNull("problem"));

    public JsonObject ToDocument() => new()
    {
        ["member"] = Member,
        ["missing"] = new JsonArray([.. Missing.Select(blob =>
            new JsonObject { ["namespaceUid"] = blob.NamespaceUid, ["digest"] = blob.Digest })]),
        ["problem"] = Problem,
    };
}

/// <summary>Which servers have which blobs, and the membership changes that this allows (ADR 104).</summary>
/// <param name="Reports">Those of the servers that responded.</param>
internal sealed record BlobCensus(
    IReadOnlyList<MemberStatus> Members, IReadOnlyList<RegistryImage> Images, IReadOnlyList<BlobReport> Reports)
{
    private const string Silent = "it is stopped, its API port is not reachable, or it needs an upgrade";

    /// <summary>The blobs that no responding server has.</summary>
    public HashSet<BlobId> Lost => BlobsWhere(blob => !Members.Any(member => Has(member, blob)));

    public BlobReport? ReportOf(MemberStatus member) =>
        Reports.FirstOrDefault(report => report.Member == member.Id.ToString());

    /// <summary>Returns why a learner must not vote yet, or null. Lost blobs do not count.</summary>
    public string? ObjectionToPromoting(MemberStatus learner)
    {
        if (Images.Count == 0) return null;
        if (ReportOf(learner) is not { } report) return $"{learner.Name} does not report its image blobs: {Silent}";
        var count = report.Missing.Intersect(BlobsWhere(blob => Members.Any(member => Has(member, blob)))).Count();
        return count == 0 ? null
            : $"{learner.Name} lacks {count} image blobs: {report.Problem ?? "wait until it has copied them"}";
    }

    /// <summary>Returns why removing a member would endanger images, or null.</summary>
    public string? ObjectionToRemoving(MemberStatus leaving)
    {
        if (!leaving.HasStarted) return null;
        var others = Members.Where(member => member.Id != leaving.Id).ToList();
        if (ReportOf(leaving) is null)
        {
            // Removing a dead server costs no available copy, and must stay possible. But it may have the last one.
            return Lost is { Count: > 0 } lost
                ? $"{leaving.Name} may have the only copy of {RegistryImage.NamesOf(Images, lost)}; start it until the "
                    + "others have copied them, or push or delete these images"
                : null;
        }

        var voters = others.Where(member => member.Role != MemberRole.Learner).ToList();
        var scarce = BlobsWhere(
            blob => Has(leaving, blob) && voters.Count(voter => Has(voter, blob)) * 2 <= voters.Count);
        if (voters.Count == 0 || scarce.Count == 0) return null;
        var causes =
            from voter in voters
            let report = ReportOf(voter)
            where report is null || report.Missing.Overlaps(scarce)
            select $"{voter.Name}: {(report is null ? Silent : report.Problem ?? "wait until it has copied them")}";
        return $"without {leaving.Name}, no majority of the servers would have {RegistryImage.NamesOf(Images, scarce)} "
            + $"({string.Join("; ", causes)})";
    }

    private bool Has(MemberStatus member, BlobId blob) => ReportOf(member)?.Missing.Contains(blob) == false;

    private HashSet<BlobId> BlobsWhere(Func<BlobId, bool> condition) =>
        [.. Images.SelectMany(image => image.Blobs).Distinct().Where(condition)];
}
