using Membership.Keeper.Containers;

namespace Membership.Keeper.Tests.Containers;

/// <summary>Tests how a systemd-nspawn container is named and recognized.</summary>
public class NspawnMachineTests
{
    private static readonly ContainerSettings Settings = new("nspawn", "/var/lib/machines/wiki");

    [Theory]
    [InlineData("--quiet --machine=wiki --directory=/other", true)]
    [InlineData("--machine wiki", true)]
    [InlineData("-bM wiki", true)]
    [InlineData("-Mwiki", true)]
    [InlineData("-b -D /var/lib/machines/wiki/", true)]
    [InlineData("--machine=test --ephemeral --directory=/var/lib/machines/wiki", false)]
    [InlineData("-D /other -- tool -M wiki", false)]
    [InlineData("-M", false)]
    public void Command_line_is_recognized_by_the_machine_name_or_else_by_the_image(string arguments, bool isSame) =>
        Assert.Equal(isSame, NspawnMachine.For("wiki@n1", Settings).IsRunBy(["systemd-nspawn", .. arguments.Split(' ')]));

    [Fact]
    public void Names_that_are_no_host_names_become_distinct_host_names()
    {
        string[] resources = ["a-b", "a_b", "a..b", "a__b", "a-", "_", new string('_', 63) + "a", new string('a', 63) + "_"];

        var names = resources.Select(static resource => NspawnMachine.For(resource, Settings).Name).ToList();

        Assert.Equal("a-b", names[0]);
        Assert.Equal(names, names.Distinct());
        Assert.All(names, static name => Assert.Matches("^[a-z0-9][a-z0-9-]{0,62}[a-z0-9]$", name));
    }
}
