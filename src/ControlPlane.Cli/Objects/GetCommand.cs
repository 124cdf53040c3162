using System.CommandLine;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Http;

namespace ControlPlane.Cli.Objects;

/// <summary><c>controlplane get</c>.</summary>
internal static class GetCommand
{
    /// <summary>The Accept header that requests server-side table formatting.</summary>
    public const string TableAccept = "application/json;as=Table;v=v1;g=meta.k8s.io,"
        + "application/json;as=Table;v=v1beta1;g=meta.k8s.io,application/json";

    private static readonly JsonSerializerOptions Indented = new()
    {
        WriteIndented = true,
        IndentSize = 4,
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
    };

    public static Command Create(Terminal terminal)
    {
        var what = new ObjectArgument<string[]>("what")
        {
            Description = "RESOURCE [NAME...], RESOURCE/NAME... or RESOURCE,RESOURCE; \"all\" for common kinds",
            HelpName = "RES [NAME]",
            Arity = ArgumentArity.OneOrMore,
        };
        var allNamespaces = new Option<bool>("--all-namespaces", "-A") { Description = "List across all namespaces" };
        var labels = new Option<string?>("--selector", "-l")
        {
            Description = "Filter by label selector: a=b, a!=b, a in (b,c), a, !a",
            HelpName = "LABELS",
        };
        var fields = new Option<string?>("--field-selector")
        {
            Description = "Filter by field selector, such as status.phase=Running",
            HelpName = "FIELDS",
        };
        var output = new OutputOption("a table", ["wide", "yaml", "json", "name"]);
        var watch = new Option<bool>("--watch", "-w") { Description = "After listing, watch for changes" };
        var command = new CommandWithExamples("get", "List or show objects.", """
            controlplane get pods                         # a table
            controlplane get jobs,pods -A -o wide         # several kinds, all namespaces, all columns
            controlplane get job/pi -o yaml               # everything about one object
            controlplane get pods -l job-name=pi -w       # then watch for changes
            """)
        {
            what, allNamespaces, labels, fields, output, watch,
        };
        var options = ClusterOptions.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var arguments = await ProgressIndicator.ShowAsync(terminal,
                "contacting the server",
                ResourceArguments.ParseAsync(parsed.GetValue(what)!, cluster, cancellationToken));
            var format = parsed.GetValue(output) ?? "";
            var query = new ListQuery(parsed.GetValue(allNamespaces)
                ? null : cluster.Namespace, parsed.GetValue(labels), parsed.GetValue(fields));
            if (arguments.Any(argument => argument.Names.Count > 0)
                && (query.LabelSelector ?? query.FieldSelector) is not null)
            {
                throw new InputException("cannot specify both a name and a selector; omit one");
            }

            if (arguments.Any(argument => argument.Names.Count > 0) && parsed.GetValue(allNamespaces))
            {
                throw new InputException("cannot get an object by name across all namespaces; omit -A");
            }

            if (!parsed.GetValue(watch))
            {
                return format is "" or "wide"
                    ? await TablesAsync(cluster, arguments, query, format == "wide", terminal, cancellationToken)
                    : await ObjectsAsync(cluster, arguments, query, format, terminal, cancellationToken);
            }

            if (arguments.Count != 1 || arguments[0].Names.Count > 1)
            {
                throw new InputException("-w supports only one kind or one object");
            }

            return await GetWatch.RunAsync(cluster, arguments[0], query, format, terminal, cancellationToken);
        });
        return command;
    }

    /// <summary>Returns the URL path of a list or of one object.</summary>
    public static string PathOf(ResourceDescriptor resource, ListQuery query, string? @namespace, string? name) =>
        name is null
        ? resource.Path(query.Namespace)
            + QueryString.Of(("labelSelector", query.LabelSelector), ("fieldSelector", query.FieldSelector))
        : resource.Path(@namespace, Uri.EscapeDataString(name));

    /// <summary>Prints one object.</summary>
    public static void PrintObject(ResourceObject item, string format, Terminal terminal)
    {
        if (format == "name") terminal.Out.WriteLine(ObjectLabel.Of(item));
        else Print(WithoutManagedFields(item.ToDocument()), format, terminal);
    }

    private static async Task<int> TablesAsync(Cluster cluster, IReadOnlyList<ResourceArgument> arguments,
        ListQuery query, bool isWide, Terminal terminal, CancellationToken cancellationToken)
    {
        var hasPrinted = false;
        var failures = 0;
        foreach (var (resource, names) in arguments)
        {
            var hasNamespace = query.Namespace is null && resource.IsNamespaced;
            var prefix = arguments.Select(argument => argument.Resource).Distinct().Count() > 1
                ? ObjectLabel.Of(resource, "") : "";
            var table = new TablePrinter(terminal.Out, isWide, hasNamespace, prefix);
            var isFirst = true;
            foreach (var name in names.Count == 0 ? [null] : names.Cast<string?>())
            {
                var isEvents = resource.Kind.Kind == Event.Resource.Kind.Kind && name is null;
                var path = PathOf(resource, query, cluster.Namespace, name);
                if (isEvents) path += path.Contains('?') ? "&includeObject=Object" : "?includeObject=Object";
                try
                {
                    var response = await ProgressIndicator.ShowAsync(
                        terminal, $"fetching {resource.Plural}", cluster.Connection
                        .FetchAsync(HttpMethod.Get, path, accept: TableAccept, cancellationToken: cancellationToken));
                    var document = (JsonObject)JsonNode.Parse(response)!;
                    if (document["rows"] is not JsonArray { Count: > 0 } rows) continue;
                    if (isEvents) document["rows"] = SortedByTime(rows);
                    if (isFirst && hasPrinted && arguments.Count > 1 && prefix.Length > 0) terminal.Out.WriteLine();
                    isFirst = false;
                    hasPrinted = true;
                    table.Print(document);
                }
                catch (ApiException rejection) when (name is not null)
                {
                    terminal.Error.WriteLine(ErrorFormatter.Of(rejection.Status));
                    failures++;
                }
            }
        }

        if (!hasPrinted && failures == 0)
        {
            var isNamespaced = arguments.All(argument => argument.Resource.IsNamespaced);
            terminal.Error.WriteLine(query.Namespace is null
                || !isNamespaced ? "No resources found" : $"No resources found in {query.Namespace} namespace.");
        }

        return failures > 0 ? ExitCode.Failed : ExitCode.Success;
    }

    // Sorts events newest last. Lists are returned in name order, which is meaningless for events.
    private static JsonArray SortedByTime(JsonArray rows)
    {
        static string TimeOf(JsonNode? row)
        {
            var item = row?["object"];
            return item?["lastTimestamp"]?.ToString() ?? item?["series"]?["lastObservedTime"]?.ToString()
                ?? item?["eventTime"]?.ToString() ?? item?["metadata"]?["creationTimestamp"]?.ToString() ?? "";
        }

        return [.. rows.OrderBy(TimeOf, StringComparer.Ordinal).Select(row => row?.DeepClone())];
    }

    private static async Task<int> ObjectsAsync(Cluster cluster, IReadOnlyList<ResourceArgument> arguments,
        ListQuery query, string format, Terminal terminal, CancellationToken cancellationToken)
    {
        var items = new List<ResourceObject>();
        var failures = 0;
        foreach (var (resource, names) in arguments)
        {
            if (names.Count == 0)
            {
                items.AddRange((await cluster.Client.ListAsync(resource, query, cancellationToken)).Items);
            }

            foreach (var name in names)
            {
                try
                {
                    items.Add(await cluster.Client.GetAsync(
                        new(resource, resource.IsNamespaced ? cluster.Namespace : null, name), cancellationToken));
                }
                catch (ApiException rejection)
                {
                    terminal.Error.WriteLine(ErrorFormatter.Of(rejection.Status));
                    failures++;
                }
            }
        }

        var isSingle = arguments is [{ Names.Count: 1 }];
        if (format == "name")
        {
            foreach (var item in items) terminal.Out.WriteLine(ObjectLabel.Of(item));
        }
        else if (!isSingle)
        {
            Print(new JsonObject
            {
                ["apiVersion"] = "v1",
                ["items"] = new JsonArray([.. items.Select(item => WithoutManagedFields(item.ToDocument()))]),
                ["kind"] = "List",
                ["metadata"] = new JsonObject { ["resourceVersion"] = "" },
            }, format, terminal);
        }
        else if (items.Count == 1)
        {
            PrintObject(items[0], format, terminal);
        }

        return failures > 0 ? ExitCode.Failed : ExitCode.Success;
    }

    private static void Print(JsonObject document, string format, Terminal terminal)
    {
        if (format == "yaml") terminal.WriteYaml([document], sortKeys: true);
        else terminal.Out.WriteJson(Sorted(document)!, Indented);
    }

    // Omits managedFields, which is verbose and rarely useful, as kubectl does.
    private static JsonObject WithoutManagedFields(JsonObject document)
    {
        (document["metadata"] as JsonObject)?.Remove("managedFields");
        return document;
    }

    private static JsonNode? Sorted(JsonNode? node) => node switch
    {
        JsonObject fields => new JsonObject(fields.OrderBy(field => field.Key, StringComparer.Ordinal)
            .Select(field => KeyValuePair.Create(field.Key, Sorted(field.Value)))),
        JsonArray items => new JsonArray([.. items.Select(Sorted)]),
        _ => node?.DeepClone(),
    };
}
