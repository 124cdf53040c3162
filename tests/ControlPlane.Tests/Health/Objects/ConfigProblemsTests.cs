using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Health.Objects;

namespace ControlPlane.Tests.Health.Objects;

public sealed class ConfigProblemsTests
{
    private const string FromToken = "containers: [{envFrom: [{secretRef: {name: token}}]}]";

    private static readonly DateTimeOffset Now = new(2026, 1, 3, 0, 0, 0, TimeSpan.Zero);

    private static readonly ConfigKeys Listed = ConfigKeys.Unknown
        .WithList(ConfigMap.Resource, [Config("ConfigMap", "ns/settings", "data: {a: b}, binaryData: {logo: AA==}")])
        .WithList(Secret.Resource, [Config("Secret", "ns/login", "data: {user: AA==}"), Config("Secret", "b/token")]);

    [Theory]
    [InlineData(FromToken, "Secret token is missing.")]
    [InlineData("initContainers: [{envFrom: [{configMapRef: {name: login}}]}]", "ConfigMap login is missing.")]
    [InlineData("containers: [{env: [{valueFrom: {secretKeyRef: {name: login, key: pw}}}]}]",
        "Secret login has no key pw.")]
    [InlineData("containers: [{env: [{valueFrom: {configMapKeyRef: {name: settings, key: b}}}]}]",
        "ConfigMap settings has no key b.")]
    [InlineData("volumes: [{secret: {secretName: token}}]", "Secret token is missing.")]
    [InlineData("volumes: [{configMap: {name: settings, items: [{key: a}, {key: c}]}}]",
        "ConfigMap settings has no key c.")]
    [InlineData("volumes: [{projected: {sources: [{secret: {name: token}}]}}]", "Secret token is missing.")]
    [InlineData("volumes: [{projected: {sources: [{configMap: {name: gone}}]}}]", "ConfigMap gone is missing.")]
    [InlineData("volumes: [{configMap: {name: settings, items: [{key: logo}]}}, {secret: {secretName: login}}]", "")]
    [InlineData("volumes: [{secret: {secretName: token, optional: true}}]", "")]
    [InlineData("containers: [{env: [{value: a}, {valueFrom: {secretKeyRef: {name: x, optional: true}}}]}]", "")]
    public void A_running_workload_names_what_its_next_pod_would_miss(string spec, string reason) =>
        Assert.Equal(reason, ReasonsIn(SnapshotOf(spec, Listed)));

    [Fact]
    public void Nothing_is_missing_before_the_list_or_for_a_reader_who_may_not_list_the_kind()
    {
        Assert.Equal("", ReasonsIn(SnapshotOf(FromToken, ConfigKeys.Unknown)));
        Assert.Equal("", ReasonsIn(SnapshotOf(FromToken, Listed).Filter(one => one.Resource != Secret.Resource)));
    }

    [Fact]
    public void The_keys_follow_changes_but_not_values()
    {
        var token = Config("Secret", "ns/token", "data: {a: AA==}");
        var created = Listed.With(token);

        Assert.Equal("", ReasonsIn(SnapshotOf(FromToken, created)));
        Assert.Same(created, created.With(Config("Secret", "ns/token", "data: {a: BB==}")));
        Assert.Equal("Secret token is missing.", ReasonsIn(SnapshotOf(FromToken, created.Without(token.Key))));
    }

    private static ResourceObject Config(string kind, string path, string members = "data: {}") =>
        new GivenItems().Add(kind, path, members);

    private static ClusterSnapshot SnapshotOf(string spec, ConfigKeys configs)
    {
        GivenItems items = [];
        items.Add("StatefulSet", "ns/web", $"spec: {{template: {{spec: {{{spec}}}}}}}, status: {{readyReplicas: 1}}");
        return new ClusterSnapshot(items, Now, webhooks: null, may: null, serverProblems: null, configs);
    }

    private static string ReasonsIn(ClusterSnapshot cluster) =>
        string.Concat(cluster.Problems.Select(problem => problem.Reason));
}
