using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Importing.Pods;
using ControlPlane.Importing.Sources;
using static ControlPlane.Importing.Pods.ManifestParts;

namespace ControlPlane.Importing.Compose;

/// <summary>
/// Moves the values of a service's variables out of its pod template, which the role <c>view</c> reads, into a Secret.
/// Any of them may be a password.
/// </summary>
internal sealed class ComposeSecrets(ImportedContainer main, SourceField service, ComposeVariables variables)
{
    private const string CheckVariable = "COMPOSE_HEALTHCHECK";

    private readonly JsonObject _data = [];

    private string SecretName => $"{main.Pod.Name}.env";

    /// <summary>Returns the Secret, or null if there are no values. Call it once the container is complete.</summary>
    public JsonObject? Extract()
    {
        foreach (var variable in main.Json.Items("env").Where(variable => variable.Has("value")).ToList())
        {
            Store(variable.Text("name"), variable.Text("value"));
        }

        ExtractWords("command", service["entrypoint"], service["command"]);
        ExtractWords("args", service["command"]);
        ExtractHealthCheck(service["healthcheck"]["test"]);
        ExtractHook("post_start", "postStart");
        ExtractHook("pre_stop", "preStop");
        return _data.Count == 0 ? null : NewManifest("v1", "Secret", SecretName).Set("data", _data);
    }

    /// <param name="literal">The value as <see cref="ManifestParts.Literal"/> has escaped it.</param>
    private void Store(string variable, string literal)
    {
        var isKey = variable.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '_' or '-');
        var key = isKey ? variable : $"x.{HashOf(variable)}";
        _data[key] = Convert.ToBase64String(Encoding.UTF8.GetBytes(literal.Replace("$$", "$")));
        main.SetVariable(variable, "valueFrom.secretKeyRef", Map(("name", SecretName), ("key", key)));
    }

    // Splitting a command into words removes quotes and spaces, so compare the parts of a value between those.
    private void ExtractWords(string field, params SourceField[] sources)
    {
        var parts = sources.SelectMany(variables.ValuesIn).SelectMany(value =>
            value.Split([' ', '\t', '\n', '"', '\'', '\\', '$'], StringSplitOptions.RemoveEmptyEntries)).ToList();
        foreach (var (index, word) in main.Json.Texts(field).ToList().Index())
        {
            if (!parts.Exists(word.Contains)) continue;
            var variable = $"COMPOSE_{field.ToUpperInvariant()}_{index}";
            Store(variable, word);
            main.Json[field]![index] = $"$({variable})";
        }
    }

    private void ExtractHealthCheck(SourceField test)
    {
        var words = main.Json.Texts("readinessProbe", "exec", "command").ToList();
        if (!TryStoreCommand(CheckVariable, test, words)) return;
        foreach (var probe in (string[])["readinessProbe", "startupProbe"])
        {
            main.Json.Object(probe)?.Set("exec.command", CommandIn(CheckVariable));
        }
    }

    // Unlike a probe's words, a hook's are not escaped.
    private void ExtractHook(string field, string hook)
    {
        if (service[field].Items is not [var first, ..]) return;
        var variable = $"COMPOSE_{field.ToUpperInvariant()}";
        var words = main.Json.Texts("lifecycle", hook, "exec", "command").Select(Literal).ToList();
        if (!TryStoreCommand(variable, first["command"], words)) return;
        main.Json.Set($"lifecycle.{hook}.exec.command", CommandIn(variable));
    }

    /// <summary>Stores a command as a shell's line, if it has the value of a variable.</summary>
    private bool TryStoreCommand(string variable, SourceField source, List<string> words)
    {
        if (words.Count == 0 || !variables.ValuesIn(source).Any(value => value != "")) return false;
        if (words is ["/bin/sh", "-c", var line])
        {
            Store(variable, line);
            return true;
        }

        source.Warn("has a variable, so /bin/sh reads it from a Secret; if the image has no shell, write the value");
        Store(variable, $"exec {string.Join(' ', words.Select(word => $"'{word.Replace("'", @"'\''")}'"))}");
        return true;
    }

    // The command of a probe or a hook cannot refer to a variable from a Secret, but a shell can.
    private static JsonArray? CommandIn(string variable) => Words("/bin/sh", "-c", $"eval \"${variable}\"");
}
