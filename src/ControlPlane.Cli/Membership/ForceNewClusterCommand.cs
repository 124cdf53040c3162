using System.CommandLine;
using ControlPlane.Cli.Runtime;
using ControlPlane.Replica;
using ControlPlane.Replica.Offline;
using ControlPlane.Server.Security;

namespace ControlPlane.Cli.Membership;

/// <summary>
/// <c>controlplane member force-new-cluster</c>: disaster recovery after the permanent loss of quorum.
/// </summary>
internal static class ForceNewClusterCommand
{
    public static Command Create(Terminal terminal)
    {
        var data = new Option<string>("--data")
        {
            Description = "Data directory of a surviving server, which must be stopped",
            HelpName = "DIR",
            Required = true,
        };
        var name = new Option<string>("--name")
        {
            Description = "Name of that server",
            HelpName = "NAME",
            Required = true,
        };
        var address = new Option<string?>("--peer-address")
        {
            Description = "Peer address that it advertises to new members (default: its previous address)",
            HelpName = "HOST:PORT",
        };
        var keyFile = new Option<string?>("--encryption-key-file")
        {
            Description = "That server's key file (default DIR/pki/encryption.keys)",
            HelpName = "FILE",
        };
        var accept = new Option<bool>("--yes-i-accept-data-loss")
        {
            Description = "Confirm that writes stored only on the lost servers will be discarded (required)",
        };
        var command = new CommandWithExamples("force-new-cluster",
            "LAST RESORT: create a single-member cluster from a stopped "
            + "server's data after a permanent loss of quorum. Writes may be lost.", """
            controlplane member force-new-cluster --data s1 --name s1 --yes-i-accept-data-loss
            """)
        {
            data, name, address, keyFile, accept,
        };
        command.SetAction(parsed =>
        {
            if (!parsed.GetValue(accept))
            {
                throw new InputException(
                    "this creates a new cluster from one server's data: writes stored only on the lost servers are "
                        + "discarded, and if those servers return there will be two clusters. " +
                    "Use it only if quorum cannot be restored, and on the survivor with the highest log index. "
                        + "To proceed, add --yes-i-accept-data-loss");
            }

            try
            {
                var keys = EncryptionKeyFile.Load(
                    parsed.GetValue(keyFile) ?? EncryptionKeyFile.DefaultIn(parsed.GetValue(data)!));
                var report = ForcedCluster.Create(Path.Combine(parsed.GetValue(data)!, "store"),
                    parsed.GetValue(name)!, parsed.GetValue(address), TimeProvider.System.GetUtcNow(), keys);
                Print(report, parsed.GetValue(name)!, parsed.GetValue(data)!, terminal);
                return ExitCode.Success;
            }
            catch (UnusableDataDirectoryException rejected)
            {
                throw new UserException(rejected.Message);
            }
        });
        return command;
    }

    private static void Print(ForcedReport report, string name, string data, Terminal terminal)
    {
        var output = terminal.Out;
        output.WriteLine(
            $"NEW CLUSTER {report.ClusterId} of one member: {name}, id {report.Member}, {report.PeerAddress}");
        output.WriteLine($"  kept: the whole log up to index {report.Index} (term {report.Term}), revision "
            + $"{report.Revision}, {report.KeyCount} keys; including entries not known to be committed");
        output.WriteLine($"  LOST: every write that a majority without {name} acknowledged after index {report.Index}");
        if (report.Others.Count > 0)
        {
            output.WriteLine("  removed "
                + $"members: {string.Join(", ", report.Others.Select(member => $"{member.Name}={member.Address}"))}");
            output.WriteLine("    Never start them with their old data: they would revive the old cluster. Empty "
                + "their data directories and add them with `controlplane member add`.");
        }

        output.WriteLine($"  the old data is in {report.KeptDirectory}; delete it once the cluster is healthy");

        // `setup` keeps its state beside the directory, and runs the server in a unit.
        if (File.Exists(Path.Combine(data, "..", "setup.json")))
        {
            output.WriteLine("Start it with: controlplane setup");
            return;
        }

        output.WriteLine($"Start it with: controlplane server --name {name} --data {data} --listen HOST:PORT "
            + $"--peer-listen {report.PeerAddress}");
    }
}
