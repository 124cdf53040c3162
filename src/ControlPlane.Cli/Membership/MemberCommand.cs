using System.CommandLine;
using ControlPlane.ApiServer.Administration;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Membership;

/// <summary><c>controlplane member</c>: manages the members of the Raft cluster.</summary>
internal static class MemberCommand
{
    public static Command Create(Terminal terminal) => new("member", "Manage the servers that replicate the store.")
    {
        List(terminal), Add(terminal),
            Promote(terminal), Remove(terminal), Update(terminal), ForceNewClusterCommand.Create(terminal),
    };

    private static CommandWithExamples List(Terminal terminal)
    {
        var output = new OutputOption("a table");
        var list = new CommandWithExamples(
            "list", "List the members, including the leader and any that are unreachable.", """
            controlplane member list
            controlplane member list -o json
            """)
        {
            output,
        };
        var options = ClusterOptions.AddTo(list, hasNamespace: false);
        list.SetAction(async (parsed, cancellationToken) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var document = await MemberApi.SendAsync(
                cluster, terminal, HttpMethod.Get, MemberApi.ListWithBlobs, null, cancellationToken);
            if (parsed.GetValue(output) == "json") terminal.Out.WriteJsonLine(document);
            else Print(AdministrationBodies.ReadResponse<MemberListing>(document), terminal);
            return ExitCode.Success;
        });
        return list;
    }

    private static CommandWithExamples Add(Terminal terminal)
    {
        var name = new Argument<string>("NAME") { Description = "Name of the new server, such as s4" };
        var address = new Option<string>("--peer-address")
        {
            Description = "Address at which the other servers will reach it",
            HelpName = "HOST:PORT",
            Required = true,
        };
        var add = new CommandWithExamples("add",
            "Add a server as a learner and print the command that starts it. Promote it once it has caught up.", """
            controlplane member add s4 --peer-address 10.0.0.4:7000
            """)
        {
            name, address,
        };
        var options = ClusterOptions.AddTo(add, hasNamespace: false);
        add.SetAction(async (parsed, cancellationToken) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var body = new MemberRequest(parsed.GetValue(name), parsed.GetValue(address));
            var added =
                await MemberApi.ChangeAsync(cluster, terminal, HttpMethod.Post, "members", body, cancellationToken);
            var all = await MemberApi.ListAsync(cluster, terminal, withBlobs: false, cancellationToken);
            terminal.Out.WriteLine($"member {added.Name} added as a learner, id {added.Id}");
            terminal.Out.WriteLine("Copy pki/ from a running server into an empty directory, and start it with:");
            terminal.Out.WriteLine($"  controlplane server --name {added.Name} --data DIR --listen HOST:PORT "
                + $"--peer-listen {added.PeerAddress} --join {MemberApi.JoinListOf(all)}");
            terminal.Out.WriteLine($"and when it has caught up: controlplane member promote {added.Name}");
            return ExitCode.Success;
        });
        return add;
    }

    private static CommandWithExamples Promote(Terminal terminal)
    {
        var wait = new DurationOption("--wait", "How long to wait for it to catch up (default: fail immediately)")
        {
            AcceptsSeconds = true,
        };
        var force = new Option<bool>("--force") { Description = "Promote it even if it lacks image blobs" };
        return Change(terminal, "promote", "Promote a learner to a voter once it has the log and the image blobs.",
            "controlplane member promote s4\ncontrolplane member promote s4 --wait 1m",
            [wait, force], async (cluster, parsed, nameOrId, cancellationToken) =>
            {
                var promoted = await MemberApi.PromoteAsync(cluster, terminal, nameOrId,
                    wait.Get(parsed), parsed.GetValue(force), cancellationToken);
                return $"member {promoted.Name} promoted to voter";
            });
    }

    private static CommandWithExamples Remove(Terminal terminal)
    {
        var force = new Option<bool>("--force") { Description = "Remove it even if images are lost with it" };
        return Change(terminal, "remove",
            "Remove a server permanently. Its ID is never reused, and it cannot rejoin with its data.",
            "controlplane member remove s2",
            [force], async (cluster, parsed, nameOrId, cancellationToken) =>
            {
                var path = $"members/{Uri.EscapeDataString(nameOrId)}{MemberApi.QueryOf(parsed.GetValue(force))}";
                var removed =
                    await MemberApi.ChangeAsync(cluster, terminal, HttpMethod.Delete, path, null, cancellationToken);
                return $"member {removed.Name} removed, id {removed.Id}";
            });
    }

    private static CommandWithExamples Update(Terminal terminal)
    {
        var address = new Option<string>("--peer-address")
        {
            Description = "New address at which the other servers reach it",
            HelpName = "HOST:PORT",
            Required = true,
        };
        return Change(terminal, "update", "Update the peer address of a member.",
            "controlplane member update s2 --peer-address 10.0.0.9:7000",
            [address], async (cluster, parsed, nameOrId, cancellationToken) =>
            {
                var body = new MemberRequest(PeerAddress: parsed.GetValue(address));
                var updated = await MemberApi.ChangeAsync(
                    cluster, terminal, HttpMethod.Put, $"members/{Uri.EscapeDataString(nameOrId)}",
                    body, cancellationToken);
                return $"member {updated.Name} now has peer address {updated.PeerAddress}";
            });
    }

    private static CommandWithExamples Change(
        Terminal terminal, string verb, string description, string examples, IReadOnlyList<Option> more,
        Func<Cluster, ParseResult, string, CancellationToken, Task<string>> change)
    {
        var nameOrId = new Argument<string>("MEMBER")
        {
            Description = "Name or ID, as shown by `controlplane member list`",
        };
        var command = new CommandWithExamples(verb, description, examples) { nameOrId };
        foreach (var option in more) command.Add(option);
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            terminal.Out.WriteLine(await change(cluster, parsed, parsed.GetValue(nameOrId)!, cancellationToken));
            return ExitCode.Success;
        });
        return command;
    }

    private static void Print(MemberListing listing, Terminal terminal)
    {
        var rows = new List<IReadOnlyList<string>> { (string[])["NAME", "ID", "ROLE", "STATE", "PEER ADDRESS"] };
        foreach (var member in listing.Members)
        {
            var since = member.UnreachableSince is { } moment ? $" since {moment}" : "";
            var blobs = member.MissingBlobs is > 0 and var count ? $", lacks {count} image blobs" : "";
            var state = $"{member.State}{since}{(member.DiskFull == true ? ", disk full" : "")}{blobs}";
            if (member.DataLost == true) state += ", data lost";
            rows.Add([member.Name, member.Id, member.Role, state, member.PeerAddress]);
        }

        new TablePrinter(terminal.Out).Print(rows);
        if (listing.VersionFloor is { } floor) terminal.Out.WriteLine($"version floor {floor}");
    }
}
