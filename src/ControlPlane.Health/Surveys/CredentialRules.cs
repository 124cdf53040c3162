using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.ConfigMaps;

namespace ControlPlane.Health.Surveys;

/// <summary>The tokens of one user, or the CI credentials of one app in one namespace.</summary>
/// <param name="Key">Such as <c>user/ann</c> or <c>ci/shop/web</c>.</param>
internal sealed record SurveyedCredential(
    string Key, string Name, string Remedy, DateTimeOffset Issued, DateTimeOffset Expires);

/// <summary>The rule about the credentials of users and of CI, whose holders are told only in a header.</summary>
internal static class CredentialRules
{
    public const string ExpiresAnnotation = "controlplane.dev/expires", IssuedAnnotation = "controlplane.dev/issued";
    private const string CiLabel = "controlplane.dev/ci-credential", UserLabel = "controlplane.dev/user";

    // A shorter one was meant to expire, and one that has been expired for longer is not missed.
    private static readonly TimeSpan LifetimeMin = TimeSpan.FromDays(60), ExpiredMax = TimeSpan.FromDays(30);
    private static readonly TimeSpan Notice = TimeSpan.FromDays(14);

    public static SurveyRule[] All { get; } =
        [new("credential", DoctorCheck.Certificates, Expiring, (survey, _) => survey.Credentials is not null)];

    /// <summary>Returns null if they cannot be read.</summary>
    public static Task<List<SurveyedCredential>?> ReadAsync(IResourceClient client, CancellationToken stop) =>
        ObjectReads.RunAsync<List<SurveyedCredential>?>(async token => await ListAsync(client, token), _ => null, stop);

    public static async Task<IReadOnlyList<ResourceObject>> ListCiBindingsAsync(
        IResourceClient client, CancellationToken stop)
    {
        var resource = KindTable.Served.Get(new("rbac.authorization.k8s.io", "v1", "RoleBinding"));
        return (await client.ListAsync(resource, new(null, CiLabel), stop)).Items;
    }

    // A team can create such a binding, so this is never more than a warning.
    private static IEnumerable<Symptom> Expiring(ClusterSurvey survey) =>
        from same in (survey.Credentials ?? []).GroupBy(one => one.Key)
        let latest = same.MaxBy(one => one.Expires)!
        let left = latest.Expires - survey.Now
        where latest.Expires - latest.Issued >= LifetimeMin && left < Notice && -left < ExpiredMax
        let what = left < TimeSpan.Zero ? "has expired" : $"expires in {left.TotalDays:0} days"
        select new Symptom(latest.Name, what, latest.Remedy) { Key = same.Key };

    private static async Task<List<SurveyedCredential>> ListAsync(IResourceClient client, CancellationToken stop)
    {
        var bindings = await ListCiBindingsAsync(client, stop);
        var users = await client.ListAsync(ConfigMap.Resource, new("kube-system", UserLabel), stop);
        return [.. bindings.Select(OfCi).Concat(users.Items.Select(OfUser)).OfType<SurveyedCredential>()];
    }

    private static SurveyedCredential? OfCi(ResourceObject binding)
    {
        var app = binding.ToDocument().Text("metadata", "labels", CiLabel);
        return Read(binding, $"ci/{binding.Namespace}/{app}", $"the CI credential of {binding.Namespace}/{app}",
            $"give CI a new one: controlplane app credential -a {app} -n {binding.Namespace}");
    }

    private static SurveyedCredential? OfUser(ResourceObject record)
    {
        var user = record.ToDocument().Text("data", "user");
        return Read(record, $"user/{user}", $"the token of user {user}",
            $"run `controlplane user add {user}` again, or `controlplane user revoke {user}`");
    }

    private static SurveyedCredential? Read(ResourceObject item, string key, string name, string remedy)
    {
        var metadata = item.ToDocument().Object("metadata");
        var issuedText = metadata.TextOrNull("annotations", IssuedAnnotation) ?? metadata.Text("creationTimestamp");
        return Timestamps.TryParse(metadata.Text("annotations", ExpiresAnnotation), out var expires)
            && Timestamps.TryParse(issuedText, out var issued)
            ? new SurveyedCredential(key, name, remedy, issued, expires)
            : null;
    }
}
