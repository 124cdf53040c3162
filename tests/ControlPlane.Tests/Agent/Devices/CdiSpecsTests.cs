using ControlPlane.Agent.Devices;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Agent.Devices;

public sealed class CdiSpecsTests
{
    [Fact]
    public void A_device_gets_its_own_and_its_specs_edits_despite_another_vendors_invalid_file()
    {
        using var scratch = new Scratch();
        File.WriteAllText(scratch["a.json"], "{");
        File.WriteAllText(scratch["b.json"], """{"kind": 1, "devices": [1, null, {"name": []}]}""");
        File.WriteAllText(scratch["b.yaml"], "");
        File.WriteAllText(scratch["b.yml"], "{kind: example.com/gpu, devices: [{name: '3'}]}");
        File.WriteAllText(scratch["c.yaml"], """
            kind: example.com/gpu
            containerEdits:
              env: [A=spec, B=x=y]
              hooks: [{path: /bin/true}]
              mounts: [{hostPath: /h, containerPath: /c, options: [ro, bind]}, {type: tmpfs, containerPath: /t}]
            devices:
            - {name: "0", containerEdits: {env: [A=device], deviceNodes: [{path: /dev/g0, hostPath: /dev/zero}]}}
            - {name: 1, containerEdits: {deviceNodes: [{path: /dev/g1}]}}
            - {name: "2", containerEdits: {deviceNodes: [{path: /dev/g2}]}}
            """);
        var grant = new DeviceGrant { Annotations = { ["cdi.k8s.io/x"] = "example.com/gpu=0,example.com/gpu=1" } };

        Assert.Equal(["hooks", "mounts of type tmpfs"], CdiSpecs.Resolve(grant, [scratch.DirectoryPath]));
        Assert.Equal(("device", "x=y"), (grant.Variables["A"], grant.Variables["B"]));
        Assert.Equal(["/dev/zero", "/dev/g1"], grant.Nodes.Select(node => node.Source));
        Assert.Equal([new DeviceMount { Source = "/h", Target = "/c", ReadOnly = true }], grant.Mounts);

        grant.CdiDevices.Add(new CdiDevice { Name = "example.com/gpu=3" });
        var error = Assert.Throws<DevicePendingException>(() => CdiSpecs.Resolve(grant, [scratch.DirectoryPath]));
        Assert.Matches(@"defines example.com/gpu=3; .*a\.json.*b\.yaml is empty.*b\.yml is ignored", error.Message);
    }
}
