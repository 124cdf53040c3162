using System.CommandLine;
using ControlPlane.Cli.Apps.Operations;
using ControlPlane.Cli.Apps.Sessions;

namespace ControlPlane.Cli.Apps;

/// <summary>The <c>app</c> commands that set rules of the ingress.</summary>
/// <param name="define">Adds the options that select the app, and <c>--timeout</c> if the flag is set.</param>
internal sealed class AppRuleCommands(
    Func<Command, Func<AppSession, ParseResult, CancellationToken, Task>, bool, Command> define)
{
    public Command Password()
    {
        var login = new Option<string?>("--login") { Description = "User name (default: the app)", HelpName = "NAME" };
        var stdin = new Option<bool>("--stdin") { Description = "Read the password, instead of generating one" };
        var on = new Command("on", "Set or replace the password.") { login, stdin };
        return new("password", "Ask visitors for a password.")
        {
            Define(on, async (app, parsed, stop) =>
            {
                var given = parsed.GetValue(stdin)
                    ? await BoundedInput.ReadLineAsync(app.Terminal.In, stop) ?? "" : null;
                await AppAccessRules.SetPasswordAsync(app, parsed.GetValue(login) ?? app.Store.Name, given, stop);
            }),
            Off("Remove the password.", AppAccessRules.RemovePasswordAsync),
        };
    }

    public Command Allowlist()
    {
        var ranges = new Argument<string[]>("CIDR")
        {
            Description = "Addresses or ranges, such as 203.0.113.0/24",
            Arity = ArgumentArity.OneOrMore,
        };
        return new("allowlist", "Serve only visitors from certain addresses.")
        {
            Define(new("set", "Set or replace the allowlist.") { ranges },
                (app, parsed, stop) => AppAccessRules.SetAllowlistAsync(app, parsed.GetValue(ranges)!, stop)),
            Off("Remove the allowlist.", AppAccessRules.RemoveAllowlistAsync),
        };
    }

    public Command Maintenance()
    {
        var page = new Option<string?>("--page") { Description = "HTML file (default: a notice)", HelpName = "FILE" };
        return new("maintenance", "Show visitors a page instead of the app.")
        {
            Define(new("on", "Respond to all requests with the page and 503.") { page },
                (app, parsed, stop) => AppAccessRules.StartMaintenanceAsync(app, parsed.GetValue(page), stop)),
            Off("Serve the app again.", AppAccessRules.EndMaintenanceAsync),
        };
    }

    public Command RequestLog() => new("request-log", "Add every request to the app's log.")
    {
        Define(new("on", "Log each request, without its query string and headers."),
            (app, _, stop) => AppChanges.SetRequestLogAsync(app, isOn: true, stop)),
        Off("Log only the requests that the proxy fails.",
            (app, stop) => AppChanges.SetRequestLogAsync(app, isOn: false, stop)),
    };

    public Command Redirect()
    {
        var from = new Argument<string>("FROM") { Description = "Such as www.example.com" };
        var to = new Argument<string>("TO") { Description = "Such as example.com" };
        var add = new Command("add", "Redirect a host, and add it to the app if it is new.") { from, to };
        return new("redirect", "Redirect one host name to another.")
        {
            define(add, (app, parsed, stop) =>
                AppAccessRules.AddRedirectAsync(app, HostOf(parsed, from), HostOf(parsed, to), stop), true),
            Define(new("remove", "Serve the app at a host again.") { from },
                (app, parsed, stop) => AppAccessRules.RemoveRedirectAsync(app, HostOf(parsed, from), stop)),
        };

        static string HostOf(ParseResult parsed, Argument<string> host) => parsed.GetValue(host)!.ToLowerInvariant();
    }

    private Command Off(string help, Func<AppSession, CancellationToken, Task> remove) =>
        Define(new("off", help), (app, _, stop) => remove(app, stop));

    private Command Define(Command command, Func<AppSession, ParseResult, CancellationToken, Task> handle) =>
        define(command, handle, false);
}
