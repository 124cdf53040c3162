using System.Text.Json.Nodes;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ResourceQuotas;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Harness;
using ControlPlane.Importing;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Importing;

/// <summary>The expected variables and merges are those of <c>docker compose config</c>.</summary>
[Trait("System", "Any")]
public sealed class ComposeTests : IDisposable
{
    private readonly Scratch _scratch = new();
    private List<string> _warnings = [];

    public void Dispose() => _scratch.Dispose();

    [Fact]
    public void Variables_and_merged_files_are_those_of_Compose()
    {
        File.WriteAllText(_scratch["one.env"], "U=1\nHIDDEN=f\nS=file\nW=file\n");
        File.WriteAllText(_scratch["two.env"], "V=${U}\nT=${S}\nY=${W}\nU=2\nZ=$U\n");
        File.WriteAllText(_scratch["raw.env"], "P=pa$word\n# note\n  Q=\"a\" #b \n");
        var manifests = Import("""
            name: shop
            services:
              a:
                image: i
                command: [one]
                user: "1"
                env_file: [one.env, two.env, {path: raw.env, format: raw}, {path: none.env, required: false}]
                environment: {B: base, HIDDEN: , N: "${COMPOSE_PROJECT_NAME}", W: own}
                extra_hosts: ["h:192.0.2.1"]
                volumes: ["old:/d"]
            """, """
            services:
              a: {command: , user: , environment: {B: }, extra_hosts: {g: 192.0.2.1}, volumes: ["new:/d:ro"]}
            """);
        var pod = PodOf("a", manifests);
        var main = pod.Items("spec", "containers").Single();
        Assert.Equal(["N=shop", "P=pa$word", "Q=\"a\" #b ", "S=file", "T=shell", "U=2", "V=1", "W=own", "Y=own", "Z=2"],
            ImportedValues.LinesOf(main, manifests).Order(StringComparer.Ordinal));
        Assert.Equal((false, 1L), (main.Has("args"), main.Number("securityContext", "runAsUser")));
        Assert.Equal(["h", "g"], pod.Items("spec", "hostAliases").Single().Texts("hostnames"));
        Assert.Equal("new", pod.Items("spec", "volumes").Single().Text("persistentVolumeClaim", "claimName"));
        Assert.DoesNotContain(_warnings, warning => warning.Contains("none.env"));
    }

    [Fact]
    public void Only_Secrets_have_the_values_of_variables_and_mounted_keys()
    {
        File.WriteAllText(_scratch[".env"], "PASSWORD='hunter2$$(A)'\n");
        File.WriteAllText(_scratch["app.env"], "api.token=hunter3\n");
        File.WriteAllText(_scratch["server.key"], "-----BEGIN PRIVATE KEY-----\nhunter4\n");
        var manifests = Import("""
            services:
              a:
                image: i
                command: serve --password=${PASSWORD} --port 80
                env_file: app.env
                environment: {URL: "db://${PASSWORD}@db", LITERAL: hunter5}
                healthcheck: {test: "ping '${PASSWORD}'", start_period: 5s}
                volumes: ["./server.key:/server.key:ro"]
                configs: [key, filled]
            configs: {key: {file: server.key}, filled: {content: "pass ${PASSWORD}"}}
            """);

        Assert.All(manifests.Where(one => one.Text("kind") != "Secret"),
            readable => Assert.DoesNotContain("hunter", readable.ToJsonString()));
        var main = PodOf("a", manifests).Items("spec", "containers").Single();
        var values = ImportedValues.Of(main, manifests).ToDictionary();
        Assert.Equal(["serve", "--password=hunter2$$(A)", "--port", "80"],
            main.Texts("args").Select(word => VariableExpansion.Expand(word, values)));
        Assert.Equal("db://hunter2$$(A)@db", values["URL"]);
        Assert.Equal("hunter3", values["api.token"]);
        Assert.Equal("ping 'hunter2$$(A)'", values["COMPOSE_HEALTHCHECK"]);
    }

    [Theory]
    [InlineData("healthcheck: {test: [CMD, printf, '%s|', 'a b', '-p${PASSWORD}']}", "readinessProbe")]
    [InlineData("post_start: [{command: [printf, '%s|', 'a b', '-p${PASSWORD}']}]", "lifecycle.postStart")]
    [InlineData("pre_stop: [{command: [printf, '%s|', 'a b', '-p${PASSWORD}']}]", "lifecycle.preStop")]
    public async Task A_check_or_a_hook_gets_a_variable_from_the_Secret(string setting, string path)
    {
        File.WriteAllText(_scratch[".env"], "PASSWORD=hunter'2\n");
        var manifests = Import($"services: {{a: {{image: i, {setting}}}}}");

        Assert.All(manifests.Where(one => one.Text("kind") != "Secret"),
            readable => Assert.DoesNotContain("hunter", readable.ToJsonString()));
        var main = PodOf("a", manifests).Items("spec", "containers").Single();
        var command = main.At(path.Split('.')).Texts("exec", "command").ToList();
        var variables = ImportedValues.Of(main, manifests).ToDictionary();
        var run = await BinaryProcess.RunAsync(command[0], _scratch.DirectoryPath, variables, [.. command.Skip(1)]);
        Assert.Equal("a b|-phunter'2|", run.Output);
    }

    [Fact]
    public void Volumes_keep_the_claims_and_host_paths_of_earlier_releases_and_an_anonymous_one_gets_a_claim()
    {
        var pod = PodOf("a", Import("""
            services: {a: {image: i, volumes: ["db_Data:/a", "named:/b:nocopy", /var/c, "${PWD}/d:/d"]}}
            volumes: {db_Data: , named: {name: My.Volume}}
            """));
        Assert.Equal(["db-data", "my-volume", "a-var-c", "/home/me/d"], pod.Items("spec", "volumes")
            .Select(one => one.TextOrNull("persistentVolumeClaim", "claimName") ?? one.Text("hostPath", "path")));
        Assert.Equal("db-data,a-var-c", pod.Text("metadata", "annotations", AgentAnnotations.FillVolumes));
        Assert.Contains("mounts /home/me/d of the pod's node", Assert.Single(_warnings));
    }

    [Fact]
    public void Services_share_the_claim_of_a_data_directory_in_any_spelling()
    {
        var manifests = Import("""
            services:
              reader: {image: i, volumes: ["./data/dumps:/in:ro"]}
              my_db: {image: i, volumes: ["./data:/d"]}
              other: {image: i, volumes: [{type: bind, source: x/../data/, target: /d}]}
            """);
        Assert.Single(manifests, one => one.Text("kind") == "PersistentVolumeClaim");
        Assert.All(["reader", "my-db", "other"], name => Assert.Equal("my-db-data-3a6eb0",
            PodOf(name, manifests).Items("spec", "volumes").Single().Text("persistentVolumeClaim", "claimName")));
        var mount = PodOf("reader", manifests).Items("spec", "containers").Single().Items("volumeMounts").Single();
        Assert.Equal(("dumps", true), (mount.Text("subPath"), mount.Flag("readOnly")));
    }

    [Theory]
    [InlineData("image", "~/.app/conf.d:/etc/conf.d", true, "is stored in the claim")]
    [InlineData("build", "./uploads:/d", true, "is stored in the claim")]
    [InlineData("image", "./full:/d", true, "lost: the files that are in ./full now")]
    [InlineData("build", "./full:/d", false, "lost: ./full is not mounted")]
    [InlineData("image", "./full:/d:ro", false, "lost: ./full is not mounted")]
    [InlineData("image", "./acme.json:/a.json", false, "lost: writes to ./acme.json")]
    [InlineData("image", "./conf:/c:ro", false, "copies of the files in ./conf")]
    [InlineData("image", "./conf:/etc/c", true, "is stored in the claim")]
    [InlineData("image", "./conf:/data", true, "lost: the files that are in ./conf now")]
    [InlineData("image", "./:/c:ro", false, "lost: ./ is not mounted")]
    [InlineData("image", "./link/:/c:ro", false, "lost: ./link/ is not mounted")]
    [InlineData("image", ".:/app", false, "lost: . is not mounted")]
    [InlineData("image", "./a.conf:/etc/a.conf", false, "lost: ./a.conf is not mounted")]
    public void A_data_directory_becomes_a_claim_but_code_and_files_do_not(
        string origin, string volume, bool isClaim, string warning)
    {
        Directory.CreateDirectory(_scratch["full/content"]);
        Directory.CreateDirectory(_scratch["conf"]);
        Directory.CreateSymbolicLink(_scratch["link"], "conf");
        File.WriteAllText(_scratch["conf/a.conf"], "a");
        File.WriteAllText(_scratch["acme.json"], "");
        var manifests = Import($"services: {{a: {{{origin}: i, volumes: ['{volume}']}}}}");
        Assert.Equal(isClaim, manifests.Exists(one => one.Text("kind") == "PersistentVolumeClaim"));
        Assert.Contains(warning, _warnings[^1]);
    }

    [Fact]
    public void Unset_variables_take_one_line_and_losses_come_last()
    {
        Import("services: {a: {image: i, volumes: ['$C/a:/a'], environment: [A, B, D=$A], logging: {driver: x}}}");
        Assert.Matches(@"\A.*: A B C\n.*logging\n.*: lost: the mount.*\z", string.Join('\n', _warnings));
    }

    [Fact]
    public void A_name_that_no_Service_can_have_becomes_an_alias()
    {
        var services = Import("services: {My_DB: {image: i, networks: {n: {aliases: [my.db, plain, a b]}}}}")
            .Where(one => one.Text("kind") == "Service");
        Assert.Equal(["my_db,my.db", "", ""],
            services.Select(one => one.Text("metadata", "annotations", "controlplane.dev/dns-aliases")));
        Assert.Contains("lost: the host name \"a b\"", Assert.Single(_warnings));
    }

    [Fact]
    public void A_changed_mounted_file_renames_its_Job_and_replaces_the_pods_that_wait_for_it()
    {
        const string Compose = """
            services:
              api: {image: i, depends_on: {setup: {condition: service_completed_successfully}}}
              setup: {image: i, volumes: ["./setup.sql:/setup.sql"]}
            """;
        var names = ((string[])["one", "one", "two"]).Select(content =>
        {
            File.WriteAllText(_scratch["setup.sql"], content);
            var manifests = Import(Compose);
            var job = manifests.Single(one => one.Text("kind") == "Job").Text("metadata", "name");
            Assert.Equal(
                $"job/{job}=Complete", PodOf("api", manifests).Text("metadata", "annotations", StartOrder.DependsOn));
            return job;
        }).ToList();
        Assert.Equal((true, false), (names[0] == names[1], names[1] == names[2]));
    }

    [Theory]
    [InlineData("a: {image: i, restart: on-failure}", "it is restarted after every exit")]
    [InlineData("a: {image: i, scale: 2, volumes: [/d]}", "data is deleted with its pod")]
    [InlineData("a: {image: i, depends_on: [b]}", "there is no service b")]
    [InlineData("a: {image: i, depends_on: [b]}, b: {image: i, links: [a]}", "form a cycle")]
    [InlineData("a: {image: i, depends_on: [b]}, b: {image: i, scale: 0}", "b gets no pods")]
    [InlineData("a: {image: i, depends_on: {b: {condition: service_healthy}}}, b: {image: i}", "give b a healthcheck")]
    [InlineData("a: {image: i, ports: ['127.0.0.1:1:80', '127.0.0.1:2:80']}", "--server-side rejects")]
    public void What_cannot_be_kept_draws_a_warning(string services, string warning)
    {
        Assert.Equal("Deployment", Import($"services: {{{services}}}")[^1].Text("kind"));
        Assert.Contains(warning, Assert.Single(_warnings));
    }

    [Fact]
    public void Manifests_suit_both_kinds_of_apply_or_name_the_one_that_works()
    {
        File.WriteAllText(_scratch["large"], new string('x', 306_000));
        var pod = PodOf("a", Import(
            "services: {a: {image: i, ports: ['127.0.0.1:31:31'], expose: [31], volumes: ['./large:/large']}}"));
        Assert.Equal(31, pod.Items("spec", "containers").Single().Items("ports").Single().Number("hostPort"));
        Assert.Contains(_warnings, warning => warning.EndsWith("use: kubectl apply --server-side"));
    }

    [Fact]
    public void Two_projects_in_one_directory_do_not_share_a_volume()
    {
        string[] names = ["one", "two"];
        foreach (var name in names)
        {
            File.WriteAllText(
                _scratch[$"{name}.yaml"], $"name: {name}\nservices: {{{name}: {{image: i, volumes: ['data:/d']}}}}");
        }

        var importer = new Importer(_ => null);
        importer.AddPaths([.. names.Select(name => _scratch[$"{name}.yaml"])]);
        Assert.Contains("one_data and two_data would share the claim data", Assert.Single(importer.Errors));
    }

    [Fact]
    public void Only_a_services_own_published_ports_are_open_outside_the_project()
    {
        var manifests = Import("""
            services:
              db: {image: i, ports: ["127.0.0.1:5432:5432"], expose: [8080]}
              app: {image: i, ports: ["3000:8080", "192.0.2.1:53:5353/udp"]}
            """);
        var policies = manifests.FindAll(one => one.Text("kind") == "NetworkPolicy");
        Assert.Same(manifests[0], policies[0]);
        Assert.Equal(["app-network", "app-published"], policies.Select(one => one.Text("metadata", "name")));
        var selector = policies[0].At("spec", "podSelector");
        Assert.Equal(["app", "db"], selector.Items("matchExpressions").Single().Texts("values"));
        var peer = policies[0].Items("spec", "ingress").Single().Items("from").Single();
        Assert.True(JsonNode.DeepEquals(selector, peer["podSelector"]));
        Assert.Equal(["8080/TCP", "5353/UDP"], policies[1].Items("spec", "ingress").Single().Items("ports")
            .Select(port => $"{port["port"]}/{port["protocol"]}"));
        Assert.Contains("3000 will be open on the nodes' inside addresses", Assert.Single(_warnings));
    }

    [Fact]
    public async Task Applying_over_an_earlier_import_says_what_becomes_closed()
    {
        var api = new TestApi();
        var manifests = Import("services: {db: {image: i}}");
        Assert.Empty(await api.WarningsOfAsync(NetworkPolicyView.Resource, manifests[0]));

        manifests[^1].Metadata()["namespace"] = "default";
        api.Create(Deployment.Resource, manifests[^1]);
        var warnings = await api.WarningsOfAsync(NetworkPolicyView.Resource, manifests[0]);
        Assert.StartsWith("this closes the unpublished ports of db", Assert.Single(warnings));
    }

    [Theory]
    [InlineData(false, "false")]
    [InlineData(true, "true")]
    public void The_size_that_nobody_chose_is_enforced_only_under_a_quota(bool hasQuota, string isEnforced)
    {
        var api = new TestApi();
        var claim = Import("services: {a: {image: i, volumes: ['data:/d']}}")
            .Single(one => one.Text("kind") == "PersistentVolumeClaim");
        claim.Metadata()["namespace"] = "ns";
        api.Create(PersistentVolumeClaim.Resource, claim);
        if (hasQuota) api.Create(ResourceQuota.Resource, Json("""{"metadata": {"name": "q", "namespace": "ns"}}"""));

        var volume = api.Create(PersistentVolume.Resource, Json("""
            {"metadata": {"name": "v"}, "spec": {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"},
              "claimRef": {"namespace": "ns", "name": "data"},
              "csi": {"driver": "controlplane.dev/local", "volumeHandle": "v", "volumeAttributes": {"node": "n"}}}}
            """));

        Assert.Equal(
            isEnforced, volume.ToDocument().Text("metadata", "annotations", LocalVolumeAnnotations.EnforceSize));
    }

    [Fact]
    public async Task An_absent_class_and_the_annotations_of_MetalLB_draw_warnings()
    {
        var api = ApiWith(ClusterFeature.LoadBalancer);
        var manifests = Import("services: {a: {image: i, ports: ['80:80'], volumes: ['data:/d']}}");
        var claim = manifests.Single(one => one.Text("kind") == "PersistentVolumeClaim");
        claim["spec"]!["storageClassName"] = "local-path";
        var service = manifests.Single(one => one.Text("spec", "type") == "LoadBalancer");
        service.Metadata().ObjectOrNew("annotations")["metallb.io/loadBalancerIPs"] = "192.0.2.1";

        Assert.Contains("no class \"local-path\"",
            Assert.Single(await api.WarningsOfAsync(PersistentVolumeClaim.Resource, claim)));
        Assert.StartsWith("metallb.io/loadBalancerIPs: has no effect",
            Assert.Single(await api.WarningsOfAsync(Service.Resource, service)));
    }

    [Theory]
    [InlineData("image: 'postgres:16-alpine'", "/var/lib/postgresql/data")]
    [InlineData("image: postgres", "/var/lib/postgresql")]
    [InlineData("image: 'docker.io/library/mariadb:11', volumes: [/backups]", "/backups /var/lib/mysql")]
    [InlineData("image: mongo, volumes: [/data]", "/data")]
    [InlineData("image: postgres, volumes: [/var/lib/postgresql/data]", "/var/lib/postgresql/data")]
    [InlineData("image: mysql, tmpfs: [/var/lib/mysql]", "")]
    [InlineData("image: postgres, command: psql", "")]
    [InlineData("image: mongo-express", "")]
    public void The_data_of_an_official_database_image_is_stored_in_a_claim(string service, string expected)
    {
        var spec = PodOf("db", Import($"services: {{db: {{{service}}}}}")).Object("spec");
        var claims = spec.Items("volumes").Where(one => one.Has("persistentVolumeClaim"));
        var mounts = spec.Items("containers").Single().Items("volumeMounts")
            .Where(mount => claims.Any(claim => claim.Text("name") == mount.Text("name")));
        Assert.Equal(expected, string.Join(' ', mounts.Select(mount => mount.Text("mountPath"))));
    }

    [Fact]
    public void A_user_name_and_a_start_period_are_kept_and_health_does_not_close_a_port()
    {
        var manifests = Import("""
            services:
              a:
                image: i
                user: www-data:mail
                ports: ["80:80"]
                volumes: ["data:/d:z"]
                healthcheck: {test: [CMD, up], interval: 2m, start_period: 30s}
            volumes: {data: {driver: local}}
            """);
        var pod = PodOf("a", manifests);
        Assert.Equal("www-data:mail", pod.Text("metadata", "annotations", AgentAnnotations.RunAsUser));
        Assert.Equal(5, pod.Items("spec", "containers").Single().Number("startupProbe", "periodSeconds"));
        var balancer = manifests.Single(one => one.Text("spec", "type") == "LoadBalancer");
        Assert.True(balancer.Flag("spec", "publishNotReadyAddresses"));
        Assert.Contains("will be open", Assert.Single(_warnings));
    }

    [Theory]
    [InlineData("resolver 127.0.0.11 valid=5s;", true)]
    [InlineData("# resolver 127.0.0.11;\nallow 127.0.0.110;", false)]
    public void A_mounted_file_that_names_Dockers_resolver_is_reported(string content, bool isLost)
    {
        File.WriteAllText(_scratch["nginx.conf"], content);
        Import("services: {a: {image: i, volumes: ['./nginx.conf:/etc/nginx/nginx.conf:ro']}}");
        Assert.Equal(isLost, _warnings[^1].Contains("lost: Docker's resolver"));
    }

    [Theory]
    [InlineData("compose.yaml")]
    [InlineData("compose.yaml", "parts/db.yaml")]
    [InlineData("")]
    public void An_included_file_has_its_own_directory_and_keeps_its_claims(params string[] paths)
    {
        Directory.CreateDirectory(_scratch["parts"]);
        File.WriteAllText(_scratch["compose.yaml"], "include: [parts/db.yaml]\nservices: {db: {environment: [B=2]}}");
        File.WriteAllText(_scratch["parts/db.yaml"],
            "services: {db: {image: '${IMAGE}', env_file: db.env, volumes: ['./data:/d', './my.cnf:/my.cnf']}}");
        File.WriteAllText(_scratch["parts/.env"], "IMAGE=db:1");
        File.WriteAllText(_scratch["parts/db.env"], "A=1");
        File.WriteAllText(_scratch["parts/my.cnf"], "x");

        var manifests = ImportPaths(paths);
        var whole = PodOf("db", manifests);

        Assert.DoesNotContain(_warnings, warning => warning.Contains("lost:"));
        var main = whole.Items("spec", "containers").Single();
        Assert.Equal("db:1", main.Text("image"));
        Assert.Equal(["A=1", "B=2"], ImportedValues.LinesOf(main, manifests));
        var alone = PodOf("db", ImportPaths(["parts/db.yaml"]));
        Assert.Equal(alone.At("spec", "volumes")!.ToJsonString(), whole.At("spec", "volumes")!.ToJsonString());
    }

    [Fact]
    public void A_cycle_of_includes_is_an_error()
    {
        File.WriteAllText(_scratch["a.yaml"], "include: [b.yaml]");
        File.WriteAllText(_scratch["b.yaml"], "include: [a.yaml]");
        var importer = new Importer(_ => null);
        importer.AddPaths([_scratch.DirectoryPath]);
        Assert.Contains("has a cycle", importer.Errors[0]);
    }

    private static JsonObject Json(string text) => JsonNode.Parse(text)!.AsObject();

    private static TestApi ApiWith(ClusterFeature feature)
    {
        var api = new TestApi();
        api.Create(Namespace.Resource, Json("""{"metadata": {"name": "kube-system"}}"""));
        var features = new JsonObject { ["data"] = new JsonObject { [feature.Name] = "true" } };
        features.Metadata()["name"] = ClusterFeature.Key.Name;
        features.Metadata()["namespace"] = ClusterFeature.Key.Namespace;
        api.Create(ConfigMap.Resource, features);
        return api;
    }

    private static JsonObject PodOf(string name, List<JsonObject> manifests) => manifests
        .Single(one => (one.Text("kind"), one.Text("metadata", "name")) == ("Deployment", name))
        .Object("spec", "template")!;

    private List<JsonObject> Import(params string[] files)
    {
        foreach (var (index, content) in files.Index()) File.WriteAllText(_scratch[$"{index}.yaml"], content);
        return ImportPaths([.. files.Select((_, index) => $"{index}.yaml")]);
    }

    private List<JsonObject> ImportPaths(string[] paths)
    {
        var importer = new Importer(name => name switch { "S" => "shell", "PWD" => "/home/me", _ => null });
        importer.AddPaths([.. paths.Select(path => _scratch[path])]);
        var manifests = importer.Complete().ToList();
        Assert.Empty(importer.Errors);
        _warnings = importer.Warnings;
        return manifests;
    }
}
