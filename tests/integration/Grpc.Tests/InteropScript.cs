using Xunit;

namespace Membership.Grpc.Tests;

/// <summary>
/// Runs a third-party gRPC client script from the Interop folder. A script prints one "ok" line for each case that passes.
/// </summary>
internal static class InteropScript
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(60);

    /// <summary>The directory that contains the proto files.</summary>
    public static string ProtoDirectory => Path.Combine(AppContext.BaseDirectory, "Protos");

    /// <summary>Runs a script and asserts that it exits with code 0 and passes the expected number of cases.</summary>
    public static async Task AssertPassesAsync(
        int expectedCases, GrpcImplementation implementation, string script, params string[] arguments)
    {
        using var client = InteropInterpreter.Start(implementation, script, arguments);
        client.StandardInput.Close();
        var output = client.StandardOutput.ReadToEndAsync();
        var errors = client.StandardError.ReadToEndAsync();
        await client.WaitForExitAsync().WaitAsync(WaitLimit);

        string allOutput = await output + await errors;
        int passed = allOutput.Split('\n').Count(line => line.StartsWith("ok ", StringComparison.Ordinal));
        Assert.True(
            client.ExitCode == 0 && passed == expectedCases,
            $"{passed} of {expectedCases} cases passed, exit code {client.ExitCode}:\n{allOutput}");
    }
}
