using System.CommandLine;
using ControlPlane.Apps.Settings;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Objects;

/// <summary><c>controlplane schema</c>: prints a JSON Schema for editors.</summary>
internal static class SchemaCommand
{
    public static Command Create(Terminal terminal)
    {
        var subject = new Argument<string>("subject")
        {
            Description = "appfile for Appfile.yaml, or kinds for the manifests of controlplane.dev",
            HelpName = "SUBJECT",
        };
        subject.AcceptOnlyFromAmong("appfile", "kinds");
        var command = new CommandWithExamples("schema", "Print a JSON Schema, with which editors complete files.", """
            controlplane schema appfile > appfile.schema.json
            controlplane schema kinds > controlplane.schema.json
            """) { subject };
        command.SetAction(parsed =>
        {
            var schema = parsed.GetValue(subject) == "appfile" ? AppfileSchema.Create() : KindSchemas.Create();

            // The newest draft that all common editors support.
            schema.Insert(0, "$schema", "http://json-schema.org/draft-07/schema#");
            terminal.Out.WriteJson(schema);
        });
        return command;
    }
}
