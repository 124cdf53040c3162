using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Secrets;

namespace ControlPlane.Apps.Releases;

/// <summary>
/// The access rules of an app that has no Ingress: before its first deploy, and after a destroy. Its next
/// Ingress is created with them. They are stored in a Secret without the app's label, which a destroy therefore keeps.
/// </summary>
/// <param name="Passwords">An htpasswd file in base64, or null.</param>
/// <param name="Allowlist">Addresses and CIDRs, separated by commas, or null.</param>
/// <param name="Others">The annotations of rules that have no command, as a JSON object, or null.</param>
internal sealed record SavedAccessRules(string? Passwords, string? Allowlist, string? Others = null)
{
    public const string AuthType = IngressPolicy.Nginx + "auth-type", AuthSecret = IngressPolicy.Nginx + "auth-secret";
    public const string AllowlistAnnotation = IngressPolicy.Nginx + "whitelist-source-range";
    public const string AllowlistAlias = IngressPolicy.Nginx + "allowlist-source-range";
    public const string AuthFormat = IngressPolicy.Nginx + "auth-secret-type";

    private const string SecretType = "controlplane.dev/access-rules";
    private const string AllowlistKey = "allowlist", OthersKey = "annotations";

    public bool IsEmpty => Passwords is null && Allowlist is null && Others is null;

    public static string SecretOf(string app) => $"{app}.access";

    public static string PasswordSecretOf(string app) => $"{app}.password";

    public static async Task<SavedAccessRules> ReadAsync(AppStore store, CancellationToken stop) =>
        In((await store.Client.FindAsync(KeyOf(store), stop))?.ToDocument());

    /// <param name="secret">That of <see cref="SecretOf"/>, or null.</param>
    public static SavedAccessRules In(JsonObject? secret)
    {
        if (secret.Text("type") != SecretType) return new(null, null);
        return new(secret.TextOrNull("data", PasswordFile.Key),
            Decode(secret.TextOrNull("data", AllowlistKey)), Decode(secret.TextOrNull("data", OthersKey)));
    }

    /// <summary>Saves the rules of the app's Ingress, if it has one.</summary>
    /// <returns>Whether it has any.</returns>
    public static async Task<bool> SaveCurrentAsync(AppStore store, CancellationToken stop)
    {
        var ingresses = await store.ListAsync(IngressView.Resource, stop);
        if (ingresses.FirstOrDefault(one => one.Name == store.Name) is not { } ingress) return false;
        var policy = IngressPolicy.Of(ingress.As<IngressView>());
        string? passwords = null;
        if (policy.BasicAuth is { } basic)
        {
            // Without its Secret, the rule rejects every request, as it does with an empty file.
            var secret = await store.Client.FindAsync<Secret>(store.Namespace, basic.Secret, stop);
            var lines = PasswordFile.Read(secret, basic.IsMap).Select(user => $"{user.Key}:{user.Value}\n");
            passwords = Convert.ToBase64String(Encoding.Latin1.GetBytes(string.Concat(lines.DefaultIfEmpty("\n"))));
        }

        var ranges = policy.Allowlist?.Select(range => $"{range.Address.ToText()}/{range.PrefixLength}");
        var others = OthersOf(ingress.As<IngressView>(), policy);
        var rules = new SavedAccessRules(passwords, ranges is null ? null : string.Join(',', ranges), others);
        await rules.SaveAsync(store, stop);
        return !rules.IsEmpty;
    }

    /// <summary>Returns the Secret that the app's Ingress names.</summary>
    /// <param name="stored">Null, or modified and returned.</param>
    /// <param name="passwords">An htpasswd file in base64.</param>
    public static JsonObject PasswordSecretWith(string app, JsonObject? stored, string passwords)
    {
        var secret = stored ?? AppObjects.New(app, Secret.Resource, PasswordSecretOf(app));
        secret.ObjectOrNew("data")[PasswordFile.Key] = passwords;
        return secret;
    }

    /// <summary>Replaces the saved rules. Without any, the Secret is deleted.</summary>
    public async Task SaveAsync(AppStore store, CancellationToken stop)
    {
        var stored = await store.Client.FindAsync(KeyOf(store), stop);
        var isOurs = stored?.ToDocument().Text("type") == SecretType;
        if (IsEmpty)
        {
            if (isOurs) await store.DeleteAsync(KeyOf(store), stop);
            return;
        }

        var secret = isOurs ? stored!.ToDocument() : [];
        secret.Metadata()["name"] = KeyOf(store).Name;
        secret["type"] = SecretType;
        var data = new JsonObject();
        if (Passwords is not null) data[PasswordFile.Key] = Passwords;
        if (Allowlist is not null) data[AllowlistKey] = Convert.ToBase64String(Encoding.UTF8.GetBytes(Allowlist));
        if (Others is not null) data[OthersKey] = Convert.ToBase64String(Encoding.UTF8.GetBytes(Others));
        secret["data"] = data;
        secret["apiVersion"] = "v1";
        secret["kind"] = "Secret";
        if (isOurs) await store.Client.UpdateAsync(KeyOf(store), null, JsonBytes.Of(secret), new(), stop);
        else await store.CreateAsync(Secret.Resource, secret, stop);
    }

    /// <summary>Adds the rules to an Ingress that is about to be created. It is rejected if they cannot hold.</summary>
    /// <remarks>With <see cref="Passwords"/>, the caller first writes <see cref="PasswordSecretWith"/>.</remarks>
    public JsonObject AddTo(JsonObject ingress)
    {
        if (IsEmpty) return ingress;
        var annotations = ingress.Metadata().ObjectOrNew("annotations");
        foreach (var (key, value) in JsonNode.Parse(Others ?? "{}")!.AsObject()) annotations[key] = value?.DeepClone();
        if (Passwords is null && Allowlist is null) return ingress;
        annotations[IngressPolicy.RequireAnnotation] = IngressPolicy.RequiresGuard;
        if (Allowlist is not null) annotations[AllowlistAnnotation] = Allowlist;
        if (Passwords is null) return ingress;
        annotations[AuthType] = "basic";
        annotations[AuthSecret] = PasswordSecretOf(ingress.Text("metadata", "name"));
        return ingress;
    }

    // Such a rule may span several annotations, so all of other controllers are kept, except the two converted rules.
    private static string? OthersOf(IngressView ingress, IngressPolicy policy)
    {
        if (policy is { Denylist: null, ForwardAuth: null, Denials.Count: 0 }) return null;
        var others = new JsonObject();
        foreach (var (key, value) in ingress.Metadata.Annotations!)
        {
            var isPassword = key is AuthType or AuthSecret or AuthFormat;
            var isAllowlist = key is AllowlistAnnotation or AllowlistAlias;
            if (isPassword && policy.BasicAuth is not null) continue;
            if (isAllowlist && policy.Allowlist is not null) continue;
            if (ForeignAnnotations.IsForeign(key) || key == IngressPolicy.IgnoreAnnotation) others[key] = value;
        }

        return others.ToJsonString();
    }

    private static string? Decode(string? base64) =>
        base64 is null ? null : Encoding.UTF8.GetString(Convert.FromBase64String(base64));

    private static ResourceKey KeyOf(AppStore store) => store.KeyOf(Secret.Resource, SecretOf(store.Name));
}
