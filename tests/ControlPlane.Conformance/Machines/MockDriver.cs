using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Machines;

/// <summary>The files of NVIDIA's driver for a host of the kind <c>nvidia</c>. See <c>nvidia.c</c>.</summary>
internal sealed class MockDriver(Scratch scratch)
{
    public bool IsHanging => File.Exists(scratch["driver/hanging"]);

    /// <summary>Builds a version of the libraries and programs, and replaces the installed one.</summary>
    public async Task InstallAsync(string version)
    {
        Assert.SkipWhen(TestImage.FindBinary("cc") is null, "no C compiler (cc) is installed");
        var directory = Directory.CreateDirectory(scratch[$"driver/{version}"]).FullName;
        var result = await BinaryProcess.RunAsync("sh", directory, null, ["-ec", $$"""
            build() {
              cc -DVERSION='"{{version}}"' -DSTATE='"{{scratch["driver"]}}"' \
                '{{AppContext.BaseDirectory}}/Machines/nvidia.c' "$@"
            }
            library() { build -shared -fPIC -Wl,-soname,$1.1 -o $1.{{version}} $2; ln -s $1.{{version}} $1.1; }
            library libnvidia-ml.so
            library libcuda.so -DCUDA
            build -DSMI -o nvidia-smi ./libcuda.so.1
            printf '#!/bin/sh\n[ "$*" = "-u -c=0" ] && mknod -m 666 /dev/nvidia-uvm c 1 5\n' > nvidia-modprobe
            chmod +x nvidia-modprobe
            ln -s {{version}} ../next; mv -T ../next ../installed
            """]);
        Assert.True(result.ExitCode == 0, $"{result}");
    }

    /// <summary>Sets one of the numbers that <c>nvidia.c</c> lists.</summary>
    public void Set(string name, int value) => File.WriteAllText(scratch[$"driver/{name}"], $"{value}");
}
