using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>Builds the object that admission sees for exec, attach, port forwarding and proxy requests.</summary>
internal static class ConnectOptions
{
    /// <summary>Returns the options of an interactive exec.</summary>
    public static JsonObject OfTerminal(string container, IEnumerable<string> command) => new()
    {
        ["kind"] = "PodExecOptions",
        ["apiVersion"] = "v1",
        ["stdin"] = true,
        ["stdout"] = true,
        ["tty"] = true,
        ["container"] = container,
        ["command"] = new JsonArray([.. command.Select(word => (JsonNode)word)]),
    };

    public static JsonObject Of(HttpRequest request, RequestTarget target)
    {
        var kind = target.Resource.Subresources.First(one => one.Name == target.Subresource).Kind;
        var options = new JsonObject { ["kind"] = kind.Kind, ["apiVersion"] = kind.ApiVersion };
        if (target.IsProxy)
        {
            var segments = request.Path.Value!.Split('/', StringSplitOptions.RemoveEmptyEntries);
            options["path"] = "/" + string.Join('/', segments.Skip(target.Resource.IsNamespaced ? 7 : 5));
        }
        else if (target.Subresource is "exec" or "attach")
        {
            foreach (var stream in (ReadOnlySpan<string>)["stdin", "stdout", "stderr", "tty"])
            {
                if (request.Flag(stream)) options[stream] = true;
            }

            if (request.Text("container") is { Length: > 0 } container) options["container"] = container;
            if (target.Subresource == "exec")
            {
                options["command"] = new JsonArray([.. request.Query["command"].Select(word => (JsonNode?)word)]);
            }
        }

        return options;
    }
}
