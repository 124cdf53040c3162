using System.Text.Json;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Apps;

public sealed class SavedAccessRulesTests
{
    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Rules_pass_from_before_a_deploy_to_its_Ingress_and_back_to_a_Secret_that_a_destroy_keeps()
    {
        var api = new TestApi();
        var store = new AppStore(api, "default", "shop");
        var app = new AppVersion("shop", "default", "shop:1", new Dictionary<string, string>(), 80);
        var rules = new SavedAccessRules(Convert.ToBase64String("ann:{PLAIN}a\n"u8), "192.0.2.0/24");
        await rules.SaveAsync(store, Stop);
        Assert.Empty(await store.ListAsync(Secret.Resource, Stop));

        var saved = await SavedAccessRules.ReadAsync(store, Stop);
        var passwords = SavedAccessRules.PasswordSecretWith("shop", null, saved.Passwords!);
        await store.CreateAsync(Secret.Resource, passwords, Stop);
        var ingress = saved.AddTo(app.IngressOf(null));
        Assert.True(IngressPolicy.Of(ingress.Deserialize(IngressView.TypeInfo)!) is { BasicAuth: { }, Allowlist: [_] });

        // Admission would require a running ingress.
        ingress.Object("metadata", "annotations")!.Remove(IngressPolicy.RequireAnnotation);
        await store.CreateAsync(IngressView.Resource, ingress, Stop);
        await new SavedAccessRules(null, null).SaveAsync(store, Stop);
        Assert.True((await SavedAccessRules.ReadAsync(store, Stop)).IsEmpty);
        Assert.True(await SavedAccessRules.SaveCurrentAsync(store, Stop));
        Assert.Equal(rules, await SavedAccessRules.ReadAsync(store, Stop));
    }

    [Theory]
    [InlineData(IngressPolicy.Nginx + "denylist-source-range", "192.0.2.0/24")]
    [InlineData(IngressPolicy.Nginx + "auth-url", "http://login.default.svc/check")]
    [InlineData("konghq.com/plugins", "key")]
    public async Task A_rule_without_a_command_passes_to_the_next_Ingress(string key, string value)
    {
        var store = new AppStore(new TestApi(), "default", "shop");
        var app = new AppVersion("shop", "default", "shop:1", new Dictionary<string, string>(), 80);
        var ingress = app.IngressOf(null);
        ingress.Metadata().ObjectOrNew("annotations")[key] = value;
        await store.CreateAsync(IngressView.Resource, ingress, Stop);

        Assert.True(await SavedAccessRules.SaveCurrentAsync(store, Stop));

        var saved = await SavedAccessRules.ReadAsync(store, Stop);
        var next = saved.AddTo(app.IngressOf(null));
        Assert.Equal(value, next.Text("metadata", "annotations", key));
    }
}
