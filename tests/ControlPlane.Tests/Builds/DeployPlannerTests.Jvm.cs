using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Builds.Building;
using ControlPlane.Builds.Planning;
using ControlPlane.Builds.Recipes;

namespace ControlPlane.Tests.Builds;

public sealed partial class DeployPlannerTests
{
    private const string Jar = "pom.xml|Procfile=web: java -jar target/a.jar", Maven = "maven:3-eclipse-temurin-";
    private const string GradleAt = "gradlew|gradle/wrapper/gradle-wrapper.properties=distributionUrl=x/gradle-";
    private const string Wrapped = $"gradle/wrapper/gradle-wrapper.jar|{GradleAt}";
    private const string Play = """build.sbt|project/plugins.sbt=addSbtPlugin("com.typesafe.play" % "sbt-plugin" % """;

    [Theory]
    [InlineData($"pom.xml|mvnw|{Express}|index.html", $"{Maven}21", "mvn -B -DskipTests clean install")]
    [InlineData("pom.xml|mvnw|.mvn/wrapper/maven-wrapper.properties|settings.xml", $"{Maven}21", "./mvnw -B -s")]
    [InlineData($"{Jar}|requirements.txt|system.properties=java.runtime.version = 1.8\r\n", $"{Maven}8", "mvn")]
    [InlineData("pom.xml=<source>123456789012345678901234567890<|websrc/pom.xml=<source>17<", $"{Maven}17", "mvn")]
    [InlineData("pom.xml=<source>8</source>|.tool-versions=java temurin-17.0.2+8", $"{Maven}17", "mvn")]
    [InlineData("pom.xml=<!-- <source>25</source> --><source>1.8</source>|a/pom.xml=<release>10<", $"{Maven}11", "mvn")]
    [InlineData($"build.gradle=task stage(dependsOn: 'x')|{Wrapped}6.9-all.zip", "eclipse-temurin:11-jdk", "\" stage")]
    [InlineData($"build.gradle=sourceCompatibility = '1.8'|{Wrapped}9.1-bin.zip", "eclipse-temurin:17-jdk", "gradlew")]
    [InlineData($"build.gradle=// task stage|{GradleAt}8.4-bin.zip", "gradle:8-jdk17", "clean assemble\n")]
    [InlineData($"build.gradle|{GradleAt}5.6.4-bin.zip", "gradle:5.6-jdk11", "clean assemble")]
    [InlineData($"build.gradle=JavaLanguageVersion.of(25)|{GradleAt}8.14-bin.zip", "gradle:9-jdk25", "assemble")]
    [InlineData("pom.xml|mvnw|.mvn/wrapper/maven-wrapper.properties=distributionSha256Sum=0", $"{Maven}21", "unzip")]
    [InlineData("settings.gradle|app/build.gradle=application {\nJavaLanguageVersion.of(25)", "gradle:jdk25", "Dist")]
    [InlineData("pom.xml|build.gradle|Procfile=web: build/install/a/bin/a", "gradle:jdk21", "installDist")]
    [InlineData($"{Play}\"2.8.20\")|build.gradle", $"{Maven}11", "sbt clean compile stage")]
    [InlineData($"{Play}\"2.9.1\")|Gemfile|Procfile=web: target/universal/stage/bin/a", $"{Maven}21", "sbt")]
    [InlineData($"{Jar}|Appfile.yaml=build: {{command: mvn -Pprod package}}", $"{Maven}21", "-Pprod")]
    [InlineData($"{Jar}|Appfile.yaml=from: own\nbuild: {{}}", "own", "mvn -B")]
    public void A_JVM_project_gets_its_JDK_its_build_and_the_launcher(string files, string image, string build)
    {
        var plan = Assert.IsType<LayerPlan>(Plan(files));
        Assert.Equal(image, plan.From);
        Assert.Contains(build, plan.BuildScript);
        Assert.EndsWith(SettingDefaults.JvmLauncher, plan.BuildScript);
    }

    [Theory]
    [InlineData("pom.xml|Dockerfile")]
    [InlineData($"{Jar}|Appfile.yaml=from: own/jre")]
    [InlineData($"{Jar}|Appfile.yaml=from: maven\nbuild: {{command: mvn package}}")]
    [InlineData($"{Jar}|Appfile.yaml=build: {{command: ''}}")]
    [InlineData($"pom.xml|{Express}|Procfile=web: yarn start")]
    [InlineData($"build.gradle|{Django}")]
    public void A_JVM_project_with_another_method_gets_no_launcher(string files) =>
        Assert.DoesNotContain(AppVersion.JvmFlag, Plan(files).Flags.Keys);

    [Fact]
    public void An_app_keeps_its_method_when_a_POM_or_a_Dockerfile_appears()
    {
        Assert.Equal("node:lts", FromOf(Plan("pom.xml", Plan(Express).Flags)));
        Assert.Equal($"{Maven}21", FromOf(Plan("Dockerfile", Plan("pom.xml").Flags)));
    }

    [Theory]
    [InlineData("pom.xml=spring-boot-maven-plugin", "^$")]
    [InlineData("pom.xml=<packaging>war</packaging>", "WAR needs a server")]
    [InlineData("pom.xml=dropwizard-core <mainClass>", "server FILE")]
    [InlineData("build.sbt", "sbt-native-packager")]
    public void A_JVM_project_that_may_not_start_draws_a_warning(string files, string warning) =>
        Assert.Matches(warning, string.Concat(Plan(files).Warnings));

    [Fact]
    public void An_unknown_version_of_Java_is_rejected() => Assert.StartsWith("system.properties asks for \"new\"",
        Assert.Throws<InputException>(() => Plan("pom.xml|system.properties=java.runtime.version=new")).Message);

    [Fact]
    public void A_later_image_or_Dockerfile_and_the_pod_of_the_build_have_no_launcher()
    {
        var plan = Plan(Jar);
        var request = new DeployRequest(_scratch.DirectoryPath) { Image = "own" };
        var planner = new DeployPlanner(request, new Project("", []), [], AppSettings.Empty) { Stored = plan.Flags };
        Assert.DoesNotContain(AppVersion.JvmFlag, planner.Plan().Flags.Keys);
        Assert.DoesNotContain(AppVersion.JvmFlag, Plan("D|Appfile.yaml=build: {dockerfile: D}", plan.Flags).Flags.Keys);

        var app = new AppVersion("shop", "default", "image", plan.Processes, 8080) { Flags = plan.Flags };
        var build = AppBuild.PodOf(app, cache: null, TimeSpan.FromMinutes(1)).Items("spec", "containers").Single();
        Assert.Equal("/bin/sh", build.Texts("command")[0]);
        Assert.Equal("512Mi", build.Text("resources", "requests", "memory"));
    }

    [Fact]
    public void The_launcher_and_the_memory_request_follow_a_promoted_image()
    {
        var plan = Plan(Jar);
        var other = new AppVersion("shop", "default", "image", plan.Processes, 8080);
        var jvm = other with { Flags = plan.Flags };
        var promoted = other with { Flags = DeployFlags.ForPromotion(jvm, other) };
        var container = promoted.OneOffTemplate("nightly", "java A").Items("spec", "containers").Single();
        Assert.Equal(SettingDefaults.JvmLauncher, container.Texts("command")[0]);
        Assert.Equal("512Mi", container.Text("resources", "requests", "memory"));
        Assert.Empty((jvm with { Flags = DeployFlags.ForPromotion(other, jvm) }).Launcher);
    }
}
