using Xunit;

namespace Membership.Client.Tests;

public sealed class EndpointTests
{
    [Theory]
    [InlineData("/run/a.sock,unix:///run/b.sock", 2)]
    [InlineData("https://10.0.0.1:7801, https://10.0.0.2:7801, https://10.0.0.3:7801", 3)]
    [InlineData("/run/orders,invoices/api.sock", 1)]
    [InlineData("unix:///run/a,b/api.sock", 1)]
    public void Commas_separate_endpoints_but_are_allowed_inside_a_socket_path(string text, int count) =>
        Assert.Equal(count, Endpoint.Parse(text).Count);

    [Theory]
    [InlineData("https://010.0.0.1:7801")]   // The C library parses 010 as octal, which gives 8.0.0.1.
    [InlineData("http://0x7f.1:80")]
    [InlineData("https://10.0.0.1:7801, https://10.0.0.010:7801")]
    public void Octal_or_hexadecimal_ip_address_is_rejected(string text) =>
        Assert.Contains(
            $"'{text}' is not a valid endpoint", Assert.Throws<ArgumentException>(() => Endpoint.Parse(text)).Message,
            StringComparison.Ordinal);
}
