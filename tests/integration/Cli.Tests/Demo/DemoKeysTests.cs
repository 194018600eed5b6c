using Membership.Cli.Demo;

namespace Membership.Cli.Tests.Demo;

public class DemoKeysTests
{
    private readonly DemoKeys _keys = new(nodes: 5);

    [Fact]
    public void A_digit_kills_or_starts_that_node() => Assert.Equal(new DemoAction.ToggleNode(3), _keys.HandleKey('3'));

    [Fact]
    public void M_moves_the_service() => Assert.Equal(new DemoAction.Move(), _keys.HandleKey('m'));

    [Fact]
    public void F_and_a_digit_freeze_that_node_and_the_next_digit_kills_again()
    {
        Assert.Null(_keys.HandleKey('f'));
        Assert.Equal(new DemoAction.Freeze(2), _keys.HandleKey('2'));
        Assert.Equal(new DemoAction.ToggleNode(2), _keys.HandleKey('2'));
    }

    [Theory]
    [InlineData('0')]
    [InlineData('6')]
    [InlineData('x')]
    public void A_key_without_meaning_does_nothing(char key) => Assert.Null(_keys.HandleKey(key));
}
