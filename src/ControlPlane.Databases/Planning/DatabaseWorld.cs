using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Controllers.Runtime.Operations;
using ControlPlane.Databases.Objects;

namespace ControlPlane.Databases.Planning;

/// <summary>The planner's input, and the facts that follow from it. A single instance counts as member a.</summary>
internal sealed record DatabaseWorld(
    DatabaseObjects Declared, ObjectSnapshot Snapshot, DatabaseOperation Operation, DateTimeOffset Now)
{
    public const string HistoryKey = "history-id", VersionKey = "version";

    private const string First = DatabaseMembers.First;

    /// <summary>Returns that many random hex digits.</summary>
    public required Func<int, string> NewToken { get; init; }

    /// <summary>Returns a certificate for a host, with its key.</summary>
    public required Func<string, string> NewCertificate { get; init; }

    /// <summary>Null if the object is deleted, and only its claims are left to sweep.</summary>
    public DatabaseServer? Server { get; init; }

    /// <summary>After a rotation: the pods and workloads that may name its Secrets, and its apps' configs.</summary>
    public ObjectSnapshot Readers { get; init; } = new([]);

    /// <summary>Whether a deploy writes the settings.</summary>
    public bool IsOfApp => Server?.Metadata.Labels?.ContainsKey(AppLabels.App) == true;

    public DatabaseRequest Request => Operation.Request;

    /// <summary>An operation that has failed counts as a repair.</summary>
    public string Action => Operation.Failure is null ? Request.Action : DatabaseAction.Repair;

    public bool IsRepair => Action == DatabaseAction.Repair;

    public bool AppliesSettings => DatabaseAction.AppliesSettings(Action);

    /// <summary>
    /// The settings to run with, and the version and the defaults of the current claim. Only an operation that applies
    /// the declared settings gets those, because they may have failed.
    /// </summary>
    public DatabaseObjects Database => field ??= OnCurrentClaim();

    /// <summary>The settings that last took effect on the current data, or null if they are unknown.</summary>
    public DatabaseServerSpec? AppliedSpec =>
        Server?.Status.AppliedSpec is { } applied && applied.Version == DataVersion ? applied : null;

    public MemberObjects Members => Database.Members;

    public string Engine => Declared.Engine.Name;

    /// <summary>The flags that direct an <c>app db</c> command to this database.</summary>
    public string Flags => $"-a {Declared.App} -n {Declared.Namespace}";

    /// <summary>The claims of all versions and members, without those that restores have replaced.</summary>
    public IEnumerable<JsonObject> Claims => Snapshot.All(PersistentVolumeClaim.Resource).Where(Declared.Owns);

    public JsonObject? PreviousData =>
        Snapshot.Find(PersistentVolumeClaim.Resource, PreviousClaim.NameOf(Database.Claim)) is { } previous
        && IsOwnedBy(previous, ClaimOf(First)) ? previous : null;

    /// <summary>The claims with the data from before each recent restore.</summary>
    public IEnumerable<JsonObject> ReplacedData => Snapshot.All(PersistentVolumeClaim.Resource).Where(claim =>
        PreviousClaim.OriginalOf(claim.Text("metadata", "name")) == Database.Claim && IsOwnedBy(claim, ClaimOf(First)));

    public JsonObject? Credentials => Snapshot.Find(Secret.Resource, Declared.Name);

    public JsonObject? MemberSecret => Snapshot.Find(Secret.Resource, Declared.Members.SharedName);

    /// <summary>Records that there was data, for an object that returns after the claim is gone.</summary>
    public JsonObject? StateRecord => Snapshot.Find(ConfigMap.Resource, Declared.StateName);

    /// <summary>Null until a server has started, so that a first attempt that failed pins nothing.</summary>
    public int? DataVersion => Claims.Where(IsLabeledWithVersion).Max(VersionOf) ?? UnlabeledVersion();

    public bool IsFirstAMember => MemberTemplate.IsMember(SetOf(First));

    public bool HasStandbySets => DatabaseMembers.Added.Any(member => SetOf(member) is not null);

    public JsonObject? PatroniConfig => MapOf(Declared.Members.ConfigName);

    /// <summary>The history that is starting. While there is one, the first member has all rows.</summary>
    public string? Seed => HasStandbySets ? null : PatroniConfig.TextOrNull("data", MemberObjects.SeedKey);

    /// <summary>The history, if it has had standbys, which may thus be ahead of the first member.</summary>
    public string? SharedHistory => Seed is not null ? null : PatroniConfig.TextOrNull("data", HistoryKey)
        ?? DatabaseMembers.All.Select(SetOf).Where(MemberTemplate.IsMember)
            .Select(set => MemberTemplate.HistoryOf(set!)).FirstOrDefault();

    /// <summary>The volume that the first member had when an unfinished restore began.</summary>
    public string? VolumeBeforeRestore => PatroniConfig.TextOrNull("data", DatabaseMembers.RestoreKey);

    /// <summary>The pod that took Patroni's lock last, unless it has released it.</summary>
    public string? Leader => MapOf(Members.LeaderName).TextOrNull("metadata", "annotations", "leader");

    /// <summary>The member that the Service leads to, by labels that can be out of date.</summary>
    public string? Primary
    {
        get
        {
            if (!IsFirstAMember && SharedHistory is null) return IsUp(First) ? First : null;
            var pod = DatabaseMembers.PrimaryOf(DatabaseMembers.All.Select(PodOf).OfType<Pod>());
            return DatabaseMembers.All.FirstOrDefault(member => PodNameOf(member) == pod?.Metadata.Name);
        }
    }

    public string PodNameOf(string member) => $"{SetNameOf(member)}-0";

    public JsonObject? SetOf(string member) => Snapshot.Find(StatefulSet.Resource, SetNameOf(member));

    public Pod? PodOf(string member) => Snapshot.Find<Pod>(PodNameOf(member));

    public JsonObject? ClaimOf(string member) => FindClaim(Members.ClaimOf(member));

    public JsonObject? FindClaim(string name) => Claims.FirstOrDefault(claim => claim.Text("metadata", "name") == name);

    /// <summary>Leaves out one of former members, which the garbage collector is about to delete.</summary>
    public JsonObject? MapOf(string name) => Snapshot.Find(ConfigMap.Resource, name) is { } map
        && (IsFirstAMember || HasStandbySets || IsOwnedBy(map, MemberSecret)) ? map : null;

    public bool IsUp(string member) => PodOf(member) is { IsReady: true, IsAlive: true };

    /// <summary>Whether the member's pod is ready, and has the current template.</summary>
    public bool IsReady(string member) => IsUp(member) && IsCurrent(member);

    public bool IsObserved(string member) =>
        SetOf(member).Number("status", "observedGeneration") >= SetOf(member).Number("metadata", "generation");

    public bool IsCurrent(string member) => PodOf(member) is { IsAlive: true } pod && IsObserved(member)
        && pod.Metadata.Labels?.GetValueOrDefault("controller-revision-hash")
            == SetOf(member).Text("status", "updateRevision");

    /// <summary>Whether a standby keeps data that a restore has replaced, maybe the only copy of some rows.</summary>
    public bool KeepsReplacedData(string member) =>
        ClaimOf(member).TryGetTime(out var until, "metadata", "annotations", DatabaseAnnotations.KeptUntil)
        && until > Now;

    /// <summary>Returns the spec with the version that a request has chosen, which no later edit changes.</summary>
    public static DatabaseServerSpec TargetOf(DatabaseServerSpec spec, DatabaseRequest request)
    {
        if (request.Version is not { } version) return spec;
        var isSame = spec.Version == version && spec.Image == request.Image;
        return isSame ? spec : spec with { Version = version, Image = request.Image, PatroniImage = null };
    }

    public static bool IsLabeledWithVersion(JsonObject? claim) =>
        claim.At("metadata", "labels", AppLabels.DatabaseVersion) is not null;

    private static bool IsOwnedBy(JsonObject item, JsonObject? owner) =>
        item.IsOwnedBy(owner.TextOrNull("metadata", "uid"));

    private string SetNameOf(string member) => member == First ? Declared.Name : $"{Declared.Name}-{member}";

    private int? VersionOf(JsonObject claim) => Declared.VersionOf(claim.Text("metadata", "name"));

    // The first claim is being rebuilt, is missing, or has not been labeled yet.
    private int? UnlabeledVersion()
    {
        var standbys = Claims.Where(claim => claim.At("metadata", "labels", DatabaseMembers.MemberLabel) is not null);
        if (SharedHistory is not null && standbys.Max(VersionOf) is { } shared) return shared;
        if (IsUp(First) && SetOf(First) is { } set) return Declared.VersionOf(DatabaseTemplate.ClaimOf(set));
        if (Server?.Status.Version is { } reported) return reported;
        return int.TryParse(StateRecord.Text("data", VersionKey), out var recorded) ? recorded : null;
    }

    private DatabaseObjects OnCurrentClaim()
    {
        var spec = (AppliesSettings ? null : AppliedSpec) ?? Declared.Spec;
        var current = Declared with { Spec = spec with { Version = DataVersion ?? Declared.Version } };
        return FindClaim(current.Claim) is { } claim ? current.On(claim) : current;
    }
}
