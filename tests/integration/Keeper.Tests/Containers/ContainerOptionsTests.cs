using Membership.Keeper.Containers;

namespace Membership.Keeper.Tests.Containers;

/// <summary>Tests the variables and volumes that the keeper passes to a container's runtime.</summary>
public sealed class ContainerOptionsTests
{
    private const string Reference = "${secret_file:/etc/db.secret}";

    [Fact]
    public void Nspawn_inherits_all_values_but_those_that_would_steer_it()
    {
        var variables = ContainerVariables.ForNspawn(
            Nspawn(new() { ["A"] = "first", ["PATH"] = "/opt", ["LD_TOKEN"] = Reference }) with { Arguments = ["--setenv=A=x=y"] }, true);

        Assert.Equal(["--setenv=PATH=/opt", "--setenv=A", "--setenv=LD_TOKEN"], variables.Options);
        Assert.Equal(new Dictionary<string, string> { ["A"] = "x=y", ["LD_TOKEN"] = Reference }, variables.Inherited);
    }

    [Fact]
    public void Nspawn_that_cannot_inherit_gets_plain_values_as_arguments_and_no_secret()
    {
        Assert.Equal(["--setenv=A=b"], ContainerVariables.ForNspawn(Nspawn(new() { ["A"] = "b" }), false).Options);
        Assert.Throws<ResourceException>(() => ContainerVariables.ForNspawn(Nspawn(new() { ["A"] = Reference }), false));
    }

    [Theory]
    [InlineData("--memory=1g", false)]
    [InlineData("--volume=/srv:/var/lib", false)]
    [InlineData("--volume=/srv:/var/lib/db/:ro", true)]
    [InlineData("--volume=/var/lib/db", true)]
    [InlineData("--tmpfs=/var/lib/db:size=1m", true)]
    [InlineData("--mount=type=bind,src=/srv,dst=/var/lib/db", true)]
    [InlineData("--volumes-from=other", true)]
    [InlineData("--image-volume=ignore", true)]
    public void Declared_path_gets_a_lasting_volume_unless_the_settings_cover_it(string argument, bool isCovered)
    {
        var settings = new ContainerSettings("podman", "db", Volumes: ["logs:/var/log"], Arguments: [argument]);

        var mounts = new ImageVolumes(settings, "db", AppContext.BaseDirectory).ListMounts(["/var/lib/db/", "/var/log"]);

        // With another name, an upgraded node would start on an empty volume.
        Assert.Equal(isCovered ? [] : ["membership-db-b90499f2a0ee:/var/lib/db"], mounts);
    }

    private static ContainerSettings Nspawn(Dictionary<string, string> environment) => new("nspawn", "/box", Environment: environment);
}
