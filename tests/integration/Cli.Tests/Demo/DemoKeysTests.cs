using Membership.Cli.Demo;

namespace Membership.Cli.Tests.Demo;

public class DemoKeysTests
{
    private readonly DemoKeys _keys = new(nodes: 5);

    [Fact]
    public void Digit_key_kills_or_starts_that_node() => Assert.Equal(new DemoAction.ToggleNode(3), _keys.HandleKey('3'));

    [Fact]
    public void Key_m_moves_the_service() => Assert.Equal(new DemoAction.MoveService(), _keys.HandleKey('m'));

    [Fact]
    public void Key_f_turns_only_the_next_digit_into_a_freeze()
    {
        Assert.Null(_keys.HandleKey('f'));
        Assert.Equal(new DemoAction.Freeze(2), _keys.HandleKey('2'));
        Assert.Equal(new DemoAction.ToggleNode(2), _keys.HandleKey('2'));
    }

    [Theory]
    [InlineData('0')]
    [InlineData('6')]
    [InlineData('x')]
    public void Unassigned_key_does_nothing(char key) => Assert.Null(_keys.HandleKey(key));
}
