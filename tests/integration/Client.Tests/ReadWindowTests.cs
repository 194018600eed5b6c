using Xunit;

namespace Membership.Client.Tests;

public sealed class ReadWindowTests
{
    [Fact]
    public void Much_that_was_read_is_credited_at_once_and_little_of_it_together_when_it_has_settled()
    {
        var window = new ReadWindow(1600);
        window.Open();
        for (int number = 0; number < 4; number++) window.OnReceived(50);

        Assert.False(window.OnRead(50, window.Connection));
        Assert.Equal(0u, window.TakeCredit());
        window.RequestCreditFlush();
        Assert.Equal(50u, window.TakeCredit());

        Assert.False(window.OnRead(50, window.Connection));
        Assert.True(window.OnRead(50, window.Connection));
        Assert.Equal(100u, window.TakeCredit());
        Assert.Equal(0u, window.TakeCredit());
    }

    [Fact]
    public void What_came_on_an_earlier_connection_earns_no_credit()
    {
        var window = new ReadWindow(1600);
        window.Open();
        int earlier = window.Connection;
        window.OnReceived(800);

        Assert.Equal(800u, window.Open());
        Assert.False(window.OnRead(800, earlier));
        window.RequestCreditFlush();
        Assert.Equal(0u, window.TakeCredit());
    }
}
