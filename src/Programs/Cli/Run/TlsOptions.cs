using System.CommandLine;
using Membership.Grpc.Tls;

namespace Membership.Cli.Run;

/// <summary>The three options that specify the mutual TLS files for remote daemons. Each falls back to an environment variable.</summary>
internal sealed class TlsOptions
{
    /// <summary>The name of the option for the CA certificates.</summary>
    public const string CaOptionName = "--tls-ca";

    /// <summary>The name of the option for the client certificate.</summary>
    public const string CertificateOptionName = "--tls-cert";

    /// <summary>The name of the option for the client certificate's private key.</summary>
    public const string KeyOptionName = "--tls-key";

    private readonly Option<string?> _authorities = new(CaOptionName)
    {
        Description = $"PEM file of the CA certificates used to verify a remote daemon (or {TlsFiles.AuthoritiesVariable}).",
        HelpName = "FILE",
    };

    private readonly Option<string?> _certificate = new(CertificateOptionName)
    {
        Description = $"PEM file of your client certificate for a remote daemon (or {TlsFiles.CertificateVariable}).",
        HelpName = "FILE",
    };
    private readonly Option<string?> _key = new(KeyOptionName)
    {
        Description = $"PEM file of the client certificate's private key (or {TlsFiles.KeyVariable}).",
        HelpName = "FILE",
    };

    /// <summary>Adds the options to a command.</summary>
    public void AddTo(Command command)
    {
        command.Options.Add(_authorities);
        command.Options.Add(_certificate);
        command.Options.Add(_key);
    }

    /// <summary>
    /// Reads the TLS paths from the options and the environment. Missing paths are allowed here, because only remote connections need them.
    /// </summary>
    public OptionalTlsFiles Read(CliHost host, ParseResult parse) => new(
        FirstNonEmpty(parse.GetValue(_authorities), host.GetEnvironmentVariable(TlsFiles.AuthoritiesVariable)),
        FirstNonEmpty(parse.GetValue(_certificate), host.GetEnvironmentVariable(TlsFiles.CertificateVariable)),
        FirstNonEmpty(parse.GetValue(_key), host.GetEnvironmentVariable(TlsFiles.KeyVariable)));

    private static string? FirstNonEmpty(string? option, string? variable) =>
        option is { Length: > 0 } ? option : variable is { Length: > 0 } ? variable : null;
}

/// <summary>The paths of the mutual TLS files given by options or the environment. A path is null if it was not specified.</summary>
internal sealed record OptionalTlsFiles(string? Authorities, string? Certificate, string? Key)
{
    /// <summary>Returns all three files for a remote connection, or throws a usage error that lists the missing ones.</summary>
    public TlsFiles Require()
    {
        if (this is { Authorities: { } authorities, Certificate: { } certificate, Key: { } key })
            return new TlsFiles { Authorities = authorities, Certificate = certificate, Key = key };
        (string Option, string? File)[] files =
            [(TlsOptions.CaOptionName, Authorities), (TlsOptions.CertificateOptionName, Certificate), (TlsOptions.KeyOptionName, Key)];
        throw new CliException(
            ErrorCatalogue.TlsFilesMissing,
            ("missing", string.Join(", ", files.Where(static file => file.File is null).Select(static file => file.Option))));
    }
}
