using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Cli.Apps.Sessions;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary>
/// Sets the password, allowlist, redirects and maintenance page of an app. They are annotations of its Ingress and not
/// part of a release, so no deploy, rollback or promotion changes them (ADR 210). An app without an Ingress has
/// <see cref="SavedAccessRules"/>.
/// </summary>
internal static class AppAccessRules
{
    private const string AuthType = SavedAccessRules.AuthType, AuthSecret = SavedAccessRules.AuthSecret;
    private const string AuthFormat = SavedAccessRules.AuthFormat;
    private const string Allowlist = SavedAccessRules.AllowlistAnnotation;
    private const string AllowlistAlias = SavedAccessRules.AllowlistAlias;

    // The values of IngressPolicy.RequireAnnotation.
    private const string Access = "access", Redirects = "redirects";

    private const string DefaultPage = """
        <!doctype html>
        <meta name="viewport" content="width=device-width">
        <title>Down for maintenance</title>
        <body style="font-family: sans-serif; text-align: center; margin-top: 20vh">
        <h1>Down for maintenance</h1>
        <p>Please try again later.</p>
        """;

    public static async Task ShowAsync(AppSession app, bool isJson, CancellationToken stop)
    {
        var policy = await PolicyOfAsync(app.Store, stop);
        var ranges = (policy.Allowlist ?? []).Select(one => $"{one.Address.ToText()}/{one.PrefixLength}").ToList();
        var redirects = policy.Routing?.HostRedirects?.Select(pair => $"{pair.Key}={pair.Value}").ToList() ?? [];
        var output = app.Terminal.Out;
        app.Terminal.Error.WriteLines(policy.Denials.Select(denial => $"warning: all requests get 403: {denial}"));
        if (isJson)
        {
            output.WriteJson(new JsonObject
            {
                ["password"] = policy.BasicAuth is not null,
                ["allowlist"] = new JsonArray([.. ranges.Select(range => (JsonNode)range)]),
                ["redirects"] = new JsonArray([.. redirects.Select(pair => (JsonNode)pair)]),
                ["maintenance"] = policy.MaintenancePage is not null,
            });
            return;
        }

        output.WriteLine($"Password:    {(policy.BasicAuth is null ? "off" : "on")}");
        output.WriteLine($"Allowlist:   {string.Join(", ", ranges.DefaultIfEmpty("off"))}");
        output.WriteLine($"Redirects:   {string.Join(", ", redirects.DefaultIfEmpty("none"))}");
        output.WriteLine($"Maintenance: {(policy.MaintenancePage is null ? "off" : "on")}");
    }

    /// <param name="given">Null to generate and print one.</param>
    public static async Task SetPasswordAsync(AppSession app, string user, string? given, CancellationToken stop)
    {
        if (user.Length is 0 or > 64 || !user.All(one => char.IsAsciiLetterOrDigit(one) || "@._-".Contains(one)))
        {
            throw new InputException($"--login: \"{user}\" is invalid; use up to 64 letters, digits and @._-");
        }

        var password = given ?? RandomNumberGenerator.GetHexString(24, lowercase: true);
        if (Encoding.UTF8.GetByteCount(password) is 0 or > Bcrypt.PasswordBytesMax
            || password.Any(one => char.IsControl(one) || one is '\uFFFD' or '\uFEFF'))
        {
            throw new InputException($"the password must be 1 to {Bcrypt.PasswordBytesMax} bytes of plain UTF-8");
        }

        var store = app.Store;
        var passwords = Convert.ToBase64String(Encoding.UTF8.GetBytes($"{user}:{Bcrypt.Hash(password)}\n"));
        await RequireGuardAsync(store, stop);
        if (!await TrySaveAsync(store, saved => saved with { Passwords = passwords }, stop))
        {
            await store.WriteAsync(store.KeyOf(Secret.Resource, SecretOf(store)),
                stored => SavedAccessRules.PasswordSecretWith(store.Name, stored, passwords), stop);
            await AnnotateAsync(store, [(AuthType, "basic"), (AuthSecret, SecretOf(store)), (AuthFormat, null)], stop);
        }

        app.Terminal.Out.WriteLine($"{store.Name} asks for a password. Login: {user}");
        if (given is null) app.Terminal.WriteSecret([$"Password: {password}"]);
    }

    public static async Task RemovePasswordAsync(AppSession app, CancellationToken stop)
    {
        var store = app.Store;
        if (!await TrySaveAsync(store, saved => saved with { Passwords = null }, stop))
        {
            await AnnotateAsync(store, [(AuthType, null), (AuthSecret, null), (AuthFormat, null)], stop);
        }

        var key = store.KeyOf(Secret.Resource, SecretOf(store));
        if (await store.FindOwnAsync(key, stop) is not null) await store.DeleteAsync(key, stop);
        app.Terminal.Out.WriteLine($"{store.Name} asks for no password");
    }

    public static async Task SetAllowlistAsync(AppSession app, string[] given, CancellationToken stop)
    {
        var ranges = given.SelectMany(list => list.Split(',', StringSplitOptions.TrimEntries)).ToList();
        if (ranges.Find(range => IngressPolicy.RangeOf(range) is null) is { } invalid)
        {
            throw new InputException($"\"{invalid}\" is not an IP address, or a CIDR such as 203.0.113.0/24");
        }

        var allowlist = string.Join(',', ranges);
        await RequireGuardAsync(app.Store, stop);
        if (!await TrySaveAsync(app.Store, saved => saved with { Allowlist = allowlist }, stop))
        {
            await AnnotateAsync(app.Store, [(Allowlist, allowlist), (AllowlistAlias, null)], stop);
        }

        app.Terminal.Out.WriteLine($"The allowlist of {app.Store.Name} is {string.Join(", ", ranges)}");
    }

    public static async Task RemoveAllowlistAsync(AppSession app, CancellationToken stop)
    {
        if (!await TrySaveAsync(app.Store, saved => saved with { Allowlist = null }, stop))
        {
            await AnnotateAsync(app.Store, [(Allowlist, null), (AllowlistAlias, null)], stop);
        }

        app.Terminal.Out.WriteLine($"{app.Store.Name} has no allowlist");
    }

    /// <param name="file">An HTML page, or null for the default.</param>
    public static async Task StartMaintenanceAsync(AppSession app, string? file, CancellationToken stop)
    {
        var page = file is null ? DefaultPage : ReadPage(file);
        await RequireAsync(app.Store, Access, stop);
        await AnnotateAsync(app.Store, [(IngressPolicy.MaintenanceAnnotation, page)], stop);
        app.Terminal.Out.WriteLine($"Visitors of {app.Store.Name} get the maintenance page. Its processes still run");
    }

    public static async Task EndMaintenanceAsync(AppSession app, CancellationToken stop)
    {
        await AnnotateAsync(app.Store, [(IngressPolicy.MaintenanceAnnotation, null)], stop);
        app.Terminal.Out.WriteLine($"{app.Store.Name} is not in maintenance");
    }

    /// <summary>Adds the host to the app if necessary, so that it is claimed and gets a certificate.</summary>
    public static async Task AddRedirectAsync(AppSession app, string from, string to, CancellationToken stop)
    {
        if (Array.Find([from, to], host => ObjectNames.Dns1123SubdomainProblem(host) is not null) is { } invalid)
        {
            throw new InputException($"\"{invalid}\" is not a host name such as shop.example.com");
        }

        if (from == to) throw new InputException($"{from} cannot redirect to itself; give two hosts");
        var store = app.Store;
        await RequireAsync(store, Redirects, stop);
        if (!(await AppDomains.HostsAsync(store, stop)).Contains(from)) await AppDomains.AddAsync(app, [from], stop);
        await EditRedirectsAsync(store, pairs =>
        {
            if (pairs.Exists(pair => IsFrom(pair, to)))
            {
                throw new UserException($"{to} is redirected itself; first run: controlplane app redirect remove {to}");
            }

            pairs.RemoveAll(pair => IsFrom(pair, from));
            pairs.Add($"{from}={to}");
        }, stop);
        app.Terminal.Out.WriteLine($"{from} redirects to {to}");
    }

    public static async Task RemoveRedirectAsync(AppSession app, string from, CancellationToken stop)
    {
        await EditRedirectsAsync(app.Store, pairs =>
        {
            if (pairs.RemoveAll(pair => IsFrom(pair, from)) > 0) return;
            throw new UserException($"{from} is not redirected; see `controlplane app rules`");
        }, stop);
        app.Terminal.Out.WriteLine($"{from} is no longer redirected");
    }

    private static string SecretOf(AppStore store) => SavedAccessRules.PasswordSecretOf(store.Name);

    private static async Task<bool> HasIngressAsync(AppStore store, CancellationToken stop) =>
        await store.FindOwnAsync(store.KeyOf(IngressView.Resource), stop) is not null;

    private static async Task<IngressPolicy> PolicyOfAsync(AppStore store, CancellationToken stop)
    {
        var saved = await HasIngressAsync(store, stop) ? null : await SavedAccessRules.ReadAsync(store, stop);
        if (saved is not { IsEmpty: false })
        {
            return IngressPolicy.Of((await AppDomains.IngressAsync(store, stop)).As<IngressView>());
        }

        return new()
        {
            BasicAuth = saved.Passwords is null ? null : new BasicAuthRule(SecretOf(store), false, ""),
            Allowlist = saved.Allowlist?.Split(',').Select(IngressPolicy.RangeOf).OfType<NetworkRange>().ToArray(),
        };
    }

    /// <summary>Changes the saved rules, and returns whether that suffices, because the app has no Ingress.</summary>
    private static async Task<bool> TrySaveAsync(
        AppStore store, Func<SavedAccessRules, SavedAccessRules> change, CancellationToken stop)
    {
        // Saved rules stay current beside an Ingress, which is deleted if its first deploy is reverted.
        var saved = await SavedAccessRules.ReadAsync(store, stop);
        if (!saved.IsEmpty || !await HasIngressAsync(store, stop)) await change(saved).SaveAsync(store, stop);
        return !await HasIngressAsync(store, stop);
    }

    /// <summary>Has the server confirm that a rule would also guard the app's Service. Changes nothing.</summary>
    private static Task RequireGuardAsync(AppStore store, CancellationToken stop) =>
        store.WriteAsync(store.KeyOf(IngressView.Resource), existing =>
        {
            var app = new AppVersion(store.Name, store.Namespace, "", new Dictionary<string, string>(), 0);
            var ingress = existing ?? app.IngressOf(null);
            var annotations = ingress.Metadata().ObjectOrNew("annotations");
            annotations[IngressPolicy.RequireAnnotation] = IngressPolicy.RequiresGuard;
            return ingress;
        }, stop, isDryRun: true);

    private static bool IsFrom(string pair, string host) => pair.Split('=')[0] == host;

    private static string ReadPage(string file)
    {
        if (!File.Exists(file)) throw new InputException($"--page: \"{file}\" is not a file; give an HTML page");
        var page = BoundedInput.Decode(LineFile.ReadBytes(file), file);
        return page != "" ? page : throw new InputException($"--page: {file} is empty; give an HTML page");
    }

    /// <summary>Has the server confirm that the built-in ingress would apply a rule. Changes nothing.</summary>
    private static Task<JsonObject> RequireAsync(AppStore store, string kind, CancellationToken stop) =>
        EditAsync(store, all => all[IngressPolicy.RequireAnnotation] = kind, stop, isDryRun: true);

    private static Task<JsonObject> EditRedirectsAsync(
        AppStore store, Action<List<string>> edit, CancellationToken stop) =>
        EditAsync(store, annotations => EditList(annotations, IngressPolicy.RedirectsAnnotation, edit), stop);

    /// <param name="changes">A null value removes the annotation.</param>
    private static Task<JsonObject> AnnotateAsync(
        AppStore store, (string Key, string? Value)[] changes, CancellationToken stop) => EditAsync(store, all =>
    {
        foreach (var (key, value) in changes)
        {
            if (value is null) all.Remove(key);
            else all[key] = value;
            EditList(all, IngressPolicy.IgnoreAnnotation, ignored => ignored.RemoveAll(one => one == key));
        }
    }, stop);

    private static void EditList(JsonObject annotations, string key, Action<List<string>> edit)
    {
        var elements = ListAnnotation.Split(annotations.Text(key)).ToList();
        edit(elements);
        if (elements.Count == 0) annotations.Remove(key);
        else annotations[key] = string.Join(',', elements);
    }

    private static async Task<JsonObject> EditAsync(
        AppStore store, Action<JsonObject> editAnnotations, CancellationToken stop, bool isDryRun = false)
    {
        var key = (await AppDomains.IngressAsync(store, stop)).Key;
        var written = await store.WriteAsync(key, ingress =>
        {
            if (ingress is null) throw new UserException($"ingress/{key.Name} was just deleted; deploy the app again");
            editAnnotations(ingress.Metadata().ObjectOrNew("annotations"));
            return ingress;
        }, stop, isDryRun);
        return written.ToDocument();
    }
}
