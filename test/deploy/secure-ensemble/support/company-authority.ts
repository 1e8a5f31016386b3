/** Shell commands that make `company.pem` and `company-key.pem`: an intermediate authority with RSA, and its root. */
export const MAKE_COMPANY_AUTHORITY = `
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-384 -nodes -keyout root-key.pem -out root.pem -days 900 \\
  -subj '/O=Example/CN=Root' -addext basicConstraints=critical,CA:TRUE
openssl req -x509 -newkey rsa:2048 -nodes -keyout company-key.pem -out intermediate.pem -days 400 -CA root.pem -CAkey root-key.pem \\
  -utf8 -subj '/C=DE/O=Müller, Söhne/CN=Ensembles' -addext basicConstraints=critical,CA:TRUE,pathlen:0
cat intermediate.pem root.pem >company.pem
`
