using System.CommandLine;
using ControlPlane.Api.Selectors;
using ControlPlane.Applying;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Objects;

/// <summary><c>controlplane delete</c>.</summary>
internal static class DeleteCommand
{
    private static readonly string[] DataKinds =
    [
        "namespaces", "persistentvolumeclaims", "persistentvolumes", "customresourcedefinitions.apiextensions.k8s.io",
    ];

    public static Command Create(Terminal terminal)
    {
        var what = new ObjectArgument<string[]>("what")
        {
            Description = "RESOURCE NAME..., RESOURCE/NAME..., or nothing with -f or -l",
            HelpName = "RES NAME",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var files = new Option<string[]>("--filename", "-f")
        {
            Description = "Delete the objects defined in these files",
            HelpName = "FILE|DIR|-",
        };
        var labels = SelectorOption();
        var all = new Option<bool>("--all") { Description = "Delete all objects of RESOURCE in the namespace" };
        var cascade = CascadeOption();
        var grace = GraceOption();
        var wait = new Option<bool>("--wait")
        {
            Description = "Wait until the objects are deleted (default)",
            DefaultValueFactory = _ => true,
        };
        var ignore = new Option<bool>("--ignore-not-found") { Description = "Treat missing objects as deleted" };
        var dryRun = new Option<bool>("--dry-run") { Description = "Check on the server, and delete nothing" };
        var recursive = ManifestOptions.RecursiveOption();
        var confirmation = new Confirmation(terminal);
        var command = new CommandWithExamples("delete", "Delete objects.", """
            controlplane delete job/pi
            controlplane delete pods --selector app=web
            controlplane delete -f pi.yaml --wait=false
            """)
        {
            what, files, recursive, labels, all, cascade, grace, wait, ignore, dryRun, confirmation.Option,
        };
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            if (parsed.GetValue(grace) is < 0 and var seconds)
            {
                throw new InputException($"--grace-period: {seconds} is invalid; must be 0 or more");
            }

            var paths = parsed.GetValue(files) ?? [];
            var arguments = parsed.GetValue(what) ?? [];
            if (paths.Length > 0 == arguments.Length > 0)
            {
                throw new InputException("specify what to delete: either RESOURCE NAME or -f FILE");
            }

            using var cluster = options.Connect(parsed, terminal);
            var targets = paths.Length > 0
                ? await OfFiles(cluster, paths, parsed.GetValue(recursive), terminal, cancellationToken)
                : await OfArguments(
                    cluster, arguments, parsed.GetValue(labels), parsed.GetValue(all), terminal, cancellationToken);
            if (parsed.GetValue(dryRun))
            {
                return await DryRunAsync(cluster, targets, parsed.GetValue(ignore), terminal, cancellationToken);
            }

            if (LossOf(targets) is { } loss) await confirmation.RequireAsync(parsed, loss, cancellationToken);
            var query = new DeleteQuery(
                Enum.Parse<DeletePropagation>(parsed.GetValue(cascade)!, ignoreCase: true), parsed.GetValue(grace));
            return await RunAsync(
                cluster, targets, query, parsed.GetValue(wait), parsed.GetValue(ignore), terminal, cancellationToken);
        });
        return command;
    }

    // Names the targets that hold data, which applying a manifest does not bring back.
    private static string? LossOf(IReadOnlyList<ResourceKey> targets)
    {
        var labels = targets.Where(key => DataKinds.Contains(key.Resource.QualifiedName))
            .Select(key => ObjectLabel.Of(key.Resource, key.Name)).ToList();
        return labels.Count == 0 ? null : $"{string.Join(", ", labels)}, and with that possibly stored data";
    }

    private static Option<long?> GraceOption() => new("--grace-period")
    {
        Description = "Seconds before containers are killed; 0 kills immediately (default: the pod's setting)",
        HelpName = "SECONDS",
    };

    private static Option<string> CascadeOption()
    {
        var cascade = new Option<string>("--cascade")
        {
            Description = "Policy for dependents: background (deleted afterward), foreground (deleted "
                + "first) or orphan (kept)",
            HelpName = "HOW",
            DefaultValueFactory = _ => "background",
        };
        cascade.AcceptOnlyFromAmong("background", "foreground", "orphan");
        return cascade;
    }

    private static Option<string?> SelectorOption() => new("--selector", "-l")
    {
        Description = "Delete all objects of RESOURCE that match this label selector",
        HelpName = "LABELS",
    };

    private static async Task<int> DryRunAsync(Cluster cluster, IReadOnlyList<ResourceKey> targets,
        bool ignoresAbsent, Terminal terminal, CancellationToken cancellationToken)
    {
        var exitCode = ExitCode.Success;
        foreach (var key in targets)
        {
            try
            {
                // Nothing that a user typed may turn the query into a fragment.
                var collection = key.Resource.Path(key.Namespace is { } name ? Uri.EscapeDataString(name) : null);
                var path = $"{collection}/{Uri.EscapeDataString(key.Name)}?dryRun=All";
                await cluster.Connection.FetchAsync(HttpMethod.Delete, path, cancellationToken: cancellationToken);
                terminal.Out.WriteLine($"{ObjectLabel.Quoted(key.Resource, key.Name)} deleted (server dry run)");
            }
            catch (ApiException rejection)
            {
                if (rejection.IsNotFound && ignoresAbsent) continue;
                terminal.Error.WriteLine(ErrorFormatter.Of(rejection.Status));
                exitCode = ExitCode.Failed;
            }
        }

        return exitCode;
    }

    private static async Task<int> RunAsync(Cluster cluster, IReadOnlyList<ResourceKey> targets,
        DeleteQuery query, bool waits, bool ignoresAbsent, Terminal terminal, CancellationToken cancellationToken)
    {
        var failures = 0;
        var deleting = new List<(ResourceKey Key, string Uid)>();
        foreach (var key in targets)
        {
            try
            {
                var deleted = await ProgressIndicator.ShowAsync(
                    terminal, $"deleting {ObjectLabel.Of(key.Resource, key.Name)}",
                    cluster.Client.DeleteAsync(key, query, cancellationToken));
                terminal.Out.WriteLine($"{ObjectLabel.Quoted(key.Resource, key.Name)} "
                    + $"{(query.GracePeriodSeconds == 0 ? "force deleted" : "deleted")}");
                deleting.Add((key, deleted.Uid));
            }
            catch (ApiException absent) when (absent.IsNotFound && ignoresAbsent)
            {
                continue;
            }
            catch (ApiException rejection)
            {
                terminal.Error.WriteLine(ErrorFormatter.Of(rejection.Status));
                failures++;
            }
        }

        if (waits)
        {
            foreach (var (key, uid) in deleting)
            {
                await ProgressIndicator.ShowAsync(
                    terminal, $"waiting until {ObjectLabel.Of(key.Resource, key.Name)} is deleted",
                    WaitAsync(cluster, key, uid, cancellationToken));
            }
        }

        return failures > 0 ? ExitCode.Failed : ExitCode.Success;
    }

    /// <summary>
    /// Waits until the object with this UID is deleted. An object recreated under the same name does not count.
    /// </summary>
    private static async Task<bool> WaitAsync(
        Cluster cluster, ResourceKey key, string uid, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                var list = await cluster.Client.ListAsync(
                    key.Resource, new(key.Namespace, null, FieldSelector.ForName(key.Name)), cancellationToken);
                if (list.Items.All(item => uid.Length > 0 && item.Uid != uid)) return true;
                await foreach (var step in cluster.Client.WatchAsync(key.Resource,
                    new(key.Namespace, null, FieldSelector.ForName(key.Name)), list.Revision, cancellationToken))
                {
                    if (step.Type == WatchEventType.Deleted) return true;
                }
            }
            catch (ApiException unserved) when (unserved.IsNotFound)
            {
                // Its definition has been deleted too.
                return true;
            }
            catch (ApiException expired) when (expired.Status.Code == 410)
            {
                // The revision has been compacted. List again.
                continue;
            }
        }
    }

    private static async Task<IReadOnlyList<ResourceKey>> OfFiles(
        Cluster cluster, string[] paths, bool isRecursive, Terminal terminal, CancellationToken cancellationToken)
    {
        var applier = new Applier(cluster.Client, cluster.Discovery.ServedAsync, cluster.Namespace)
        {
            IsNamespaceFixed = cluster.HasExplicitNamespace,
        };
        var targets = new List<ResourceKey>();
        var manifests = await Manifests.ReadAsync(paths, terminal.In, cancellationToken, isRecursive);
        var defined = manifests.Where(manifest => manifest.Kind.Kind == "CustomResourceDefinition")
            .Select(crd => (crd.Body.Text("spec", "group"), crd.Body.Text("spec", "names", "kind"))).ToHashSet();
        foreach (var manifest in manifests)
        {
            if (manifest.Name.Length == 0)
            {
                throw new UserException(
                    $"{manifest.Location}: metadata.name is missing; delete needs the object's name");
            }

            if (defined.Contains((manifest.Kind.Group, manifest.Kind.Kind)))
            {
                // If its definition is gone, so is the object, and the definition is reported as missing.
                var served = await cluster.Discovery.ServedAsync(cancellationToken);
                if (!served.Any(one => one.Group == manifest.Kind.Group && one.Kind.Kind == manifest.Kind.Kind))
                {
                    continue;
                }
            }

            var resource = await applier.ResourceOf(manifest, cancellationToken);
            targets.Add(new(resource, applier.NamespaceFor(manifest, resource), manifest.Name));
        }

        // A definition takes its objects' route with it, and a namespace its objects.
        return [.. targets.OrderBy(key => key.Resource.Kind.Kind is "CustomResourceDefinition" or "Namespace")];
    }

    private static async Task<IReadOnlyList<ResourceKey>> OfArguments(Cluster cluster,
        string[] arguments, string? labels, bool all, Terminal terminal, CancellationToken cancellationToken)
    {
        var targets = new List<ResourceKey>();
        foreach (var (resource, names) in await ResourceArguments.ParseAsync(arguments, cluster, cancellationToken))
        {
            var @namespace = resource.IsNamespaced ? cluster.Namespace : null;
            if (names.Count > 0 && (labels is not null || all))
            {
                throw new InputException("cannot specify both a name and a selector; omit one");
            }

            if (names.Count == 0 && labels is null && !all)
            {
                throw new InputException($"specify which {resource.Plural}: a name, -l LABELS or --all");
            }

            targets.AddRange(names.Select(name => new ResourceKey(resource, @namespace, name)));
            if (names.Count > 0) continue;
            var found = await cluster.Client.ListAsync(resource, new(@namespace, labels), cancellationToken);
            if (found.Items.Count == 0) terminal.Error.WriteLine("No resources found");
            targets.AddRange(found.Items.Select(item => item.Key));
        }

        return targets;
    }
}
