using ControlPlane.Harness;
using ControlPlane.Nemesis;
using ControlPlane.Nemesis.DotNext;
using ControlPlane.Nemesis.Targets;
using ControlPlane.Nemesis.WholeCluster;

// With `--against replica` and `--against dotnext`, the members are child processes of this executable.
return await Arguments.RunAsync(async () => args switch
{
    ["anchor-member", .. var words] => await DotNextServer.RunAsync(words),
    ["served-member", .. var words] => await ServedMember.RunAsync(words),
    ["cluster", .. var words] => await ClusterCommand.RunAsync(words),
    _ => await NemesisCommand.RunAsync(args),
});
