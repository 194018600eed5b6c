using Xunit;

namespace Membership.Client.Tests;

public sealed class ReadWindowTests
{
    [Fact]
    public void Credit_is_returned_at_the_threshold_and_smaller_amounts_only_on_a_flush()
    {
        var window = new ReceiveWindow(1600);
        window.BeginConnection();
        for (int number = 0; number < 4; number++) window.OnReceived(50);

        Assert.False(window.OnRead(50, window.ConnectionNumber));
        Assert.Equal(0u, window.TakeCredit());
        window.RequestCreditFlush();
        Assert.Equal(50u, window.TakeCredit());

        Assert.False(window.OnRead(50, window.ConnectionNumber));
        Assert.True(window.OnRead(50, window.ConnectionNumber));
        Assert.Equal(100u, window.TakeCredit());
        Assert.Equal(0u, window.TakeCredit());
    }

    [Fact]
    public void Bytes_received_on_an_earlier_connection_earn_no_credit()
    {
        var window = new ReceiveWindow(1600);
        window.BeginConnection();
        int earlier = window.ConnectionNumber;
        window.OnReceived(800);

        Assert.Equal(800u, window.BeginConnection());
        Assert.False(window.OnRead(800, earlier));
        window.RequestCreditFlush();
        Assert.Equal(0u, window.TakeCredit());
    }
}
