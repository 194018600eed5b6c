using System.Net;
using Membership.Cli.Run;
using Membership.Cli.Setup;
using Membership.Settings;

namespace Membership.Cli.Tests.Setup;

public sealed class AddressChooserTests
{
    private static readonly LocalAddress[] Local =
        [new("a", IPAddress.Parse("fd00::1"), 64), new("a", IPAddress.Parse("10.0.0.1"), 24), new("b", IPAddress.Parse("10.1.0.1"), 24)];

    [Fact]
    public void First_node_gets_an_address_only_if_the_choice_is_clear()
    {
        Assert.Equal("fd00::1", AddressChooser.ChooseForFirstNode(Local[..1]));
        Assert.Equal("10.0.0.1", AddressChooser.ChooseForFirstNode(Local[..2]));
        Assert.Throws<CliException>(() => AddressChooser.ChooseForFirstNode(Local));
        Assert.Throws<CliException>(() => AddressChooser.ChooseForFirstNode([]));
    }

    [Fact]
    public void Joining_node_gets_its_address_in_the_subnet_of_each_link()
    {
        LinkAddress[] links = [LinkAddress.Parse("10.0.0.1:5405"), LinkAddress.Parse("10.1.0.1:5405")];

        Assert.Equal(["10.0.0.2", "10.1.0.2"], AddressChooser.ChooseForJoiningNode(links, Local, ["10.1.0.2", "fd00::2", "10.0.0.2"]));
        Assert.Equal(["10.9.0.2"], AddressChooser.ChooseForJoiningNode(links[..1], Local, ["10.9.0.2", "10.1.0.2"]));
        Assert.Throws<CliException>(() => AddressChooser.ChooseForJoiningNode(links, Local, ["10.0.0.2"]));
    }
}
