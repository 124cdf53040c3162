// Serves one webhook on loopback for each shape of certificate, and lists them in shapes.json.
// Every webhook denies its request with the message "reached".
package main

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"net/url"
	"os"
	"time"
)

type identity struct {
	*x509.Certificate
	key crypto.Signer
}

type option func(*identity)

type shape struct {
	Name    string `json:"name"`
	Trusted bool   `json:"trusted"`
	URL     string `json:"url"`
	Bundle  []byte `json:"bundle"`
}

var shapes []*shape

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// A nil parent makes it self-signed.
func issue(template *x509.Certificate, parent *identity, options []option) *identity {
	template.SerialNumber = must(rand.Int(rand.Reader, big.NewInt(1<<62)))
	template.NotBefore, template.NotAfter = time.Now().Add(-48*time.Hour), time.Now().Add(48*time.Hour)
	own := &identity{template, must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))}
	for _, apply := range options {
		apply(own)
	}
	if parent == nil {
		parent = own
	}
	der := must(x509.CreateCertificate(rand.Reader, template, parent.Certificate, own.key.Public(), parent.key))
	return &identity{must(x509.ParseCertificate(der)), own.key}
}

func ca(name string, parent *identity, options ...option) *identity {
	return issue(&x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign}, parent, options)
}

func leaf(parent *identity, options ...option) *identity {
	return issue(&x509.Certificate{Subject: pkix.Name{CommonName: "localhost"}, DNSNames: []string{"localhost"},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}, parent, options)
}

func bundle(anchors ...*identity) (encoded []byte) {
	for _, anchor := range anchors {
		encoded = append(encoded, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: anchor.Raw})...)
	}
	return encoded
}

func deny(w http.ResponseWriter, r *http.Request) {
	var review map[string]any
	must(0, json.NewDecoder(r.Body).Decode(&review))
	status := map[string]any{"status": "Failure", "message": "reached"}
	review["response"] = map[string]any{
		"uid": review["request"].(map[string]any)["uid"], "allowed": false, "status": status, "result": status}
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(review)
}

func serveAs(host, name string, trusted bool, anchors []byte, sent ...*identity) {
	chain := tls.Certificate{PrivateKey: sent[0].key}
	for _, one := range sent {
		chain.Certificate = append(chain.Certificate, one.Raw)
	}
	listener := must(tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{chain}}))
	go (&http.Server{Handler: http.HandlerFunc(deny), ErrorLog: log.New(io.Discard, "", 0)}).Serve(listener)
	address := fmt.Sprintf("https://%s:%d/", host, listener.Addr().(*net.TCPAddr).Port)
	shapes = append(shapes, &shape{name, trusted, address, anchors})
}

func serve(name string, trusted bool, anchors []byte, sent ...*identity) {
	serveAs("127.0.0.1", name, trusted, anchors, sent...)
}

// Serves a leaf that a root signed.
func pair(name string, trusted bool, root *identity, options ...option) {
	serve(name, trusted, bundle(root), leaf(root, options...))
}

// Serves a leaf below an intermediate CA with these options.
func chain(name string, trusted bool, root *identity, options ...option) {
	middle := ca("middle", root, options...)
	serve(name, trusted, bundle(root), leaf(middle), middle)
}

func named(name string) option     { return func(c *identity) { c.Subject.CommonName = name } }
func key(key crypto.Signer) option { return func(c *identity) { c.key = key } }
func usage(u x509.KeyUsage) option { return func(c *identity) { c.KeyUsage = u } }
func expired(c *identity)          { c.NotAfter = time.Now().Add(-time.Hour) }
func early(c *identity)            { c.NotBefore = time.Now().Add(time.Hour) }
func notCA(c *identity)            { c.IsCA = false }
func noConstraints(c *identity)    { c.IsCA, c.BasicConstraintsValid = false, false }
func noIntermediates(c *identity)  { c.MaxPathLenZero = true }
func noNames(c *identity)          { c.DNSNames, c.IPAddresses = nil, nil }
func withRSA(c *identity)          { c.key = must(rsa.GenerateKey(rand.Reader, 2048)) }
func withEd25519(c *identity)      { _, c.key, _ = ed25519.GenerateKey(rand.Reader) }

func purposes(list ...x509.ExtKeyUsage) option { return func(c *identity) { c.ExtKeyUsage = list } }

func signedWith(algorithm x509.SignatureAlgorithm) option {
	return func(c *identity) { c.SignatureAlgorithm = algorithm }
}

func extension(id asn1.ObjectIdentifier, critical bool, value ...byte) option {
	return func(c *identity) {
		c.ExtraExtensions = append(c.ExtraExtensions, pkix.Extension{Id: id, Critical: critical, Value: value})
	}
}

// Returns an issuer that signs with another key, or states another key identifier.
func posing(issuer *identity, key crypto.Signer, keyID []byte) *identity {
	posed := *issuer.Certificate
	posed.PublicKey, posed.SubjectKeyId = key.Public(), keyID
	return &identity{&posed, key}
}

func issuers(root *identity) {
	pair("usual", true, root)
	// Knative's library gives both certificates one subject, so Go omits the authority key identifier.
	for name, keyType := range map[string]option{"ecdsa": func(*identity) {}, "rsa": withRSA, "ed25519": withEd25519} {
		twin, other := ca("localhost", nil, keyType), ca("localhost", nil, keyType)
		pair("same-subject-"+name, true, twin, keyType)
		serve("same-subject-forged-"+name, false, bundle(twin), leaf(other, keyType), other)
		serve("same-subject-self-signed-"+name, false, bundle(twin), leaf(nil, keyType))
	}
	empty := ca("", nil)
	pair("empty-subjects", true, empty, named(""))
	self := leaf(nil)
	serve("self-signed", true, bundle(self), self)
	both := leaf(nil, func(c *identity) { c.IsCA, c.BasicConstraintsValid = true, true }, usage(x509.KeyUsageCertSign))
	serve("ca-as-server", true, bundle(both), both)
	pinned := leaf(root)
	serve("pinned", true, bundle(pinned), pinned)
	serve("sibling-pinned", false, bundle(pinned), leaf(root))
	other := ca("root", nil)
	serve("other-key", false, bundle(other), leaf(root), root)
	serve("system-roots", false, nil, leaf(root), root)
	serve("rotated", true, bundle(other, root), leaf(root))
	serve("renewed", true, bundle(ca("root", nil, key(root.key), expired), ca("root", nil, key(root.key))), leaf(root))
	serve("renamed", false, bundle(ca("Root", nil, key(root.key))), leaf(root))
	serve("wrong-key-id", true, bundle(root), leaf(posing(root, root.key, []byte{1})))
	serve("forged-key-id", false, bundle(root), leaf(posing(root, other.key, root.SubjectKeyId)))
	junk := "text\n-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
	serve("junk-in-bundle", true, append(bundle(root), junk...), leaf(root))
	pair("root-not-ca", false, ca("root", nil, notCA))
	pair("root-without-constraints", false, ca("root", nil, noConstraints))
	pair("root-without-usage", true, ca("root", nil, usage(0)))
	pair("root-may-not-sign", false, ca("root", nil, usage(x509.KeyUsageDigitalSignature)))
}

func chains(root *identity) {
	chain("intermediate", true, root)
	chain("intermediate-same-subject", true, root, named("root"))
	chain("intermediate-not-ca", false, root, notCA)
	chain("intermediate-without-constraints", false, root, noConstraints)
	chain("intermediate-may-not-sign", false, root, usage(x509.KeyUsageCRLSign))
	chain("intermediate-expired", false, root, expired)
	chain("intermediate-for-clients", false, root, purposes(x509.ExtKeyUsageClientAuth))
	chain("path-length-kept", true, root, noIntermediates)
	chain("path-length-exceeded", false, ca("root", nil, noIntermediates))
	upper := ca("upper", root)
	lower := ca("lower", upper)
	serve("unordered", true, bundle(root), leaf(lower), root, upper, ca("unrelated", nil), lower)
	serve("intermediate-missing", false, bundle(root), leaf(lower), lower)
	serve("intermediate-as-anchor", true, bundle(lower), leaf(lower))
	serve("cross-signed", true, bundle(root), leaf(upper), ca("upper", ca("old", nil), key(upper.key)), upper)
	serve("loop", false, bundle(root), leaf(lower), lower, ca("upper", lower, key(upper.key)))
	explicit := extension(asn1.ObjectIdentifier{2, 5, 29, 36}, true, 0x30, 3, 0x80, 1, 0)
	policy := extension(asn1.ObjectIdentifier{2, 5, 29, 32}, true, 0x30, 6, 0x30, 4, 6, 2, 0x2a, 3)
	strict := ca("strict", root, explicit, policy)
	serve("policy-kept", true, bundle(root), leaf(strict, policy), strict)
	serve("policy-missing", false, bundle(root), leaf(strict), strict)
}

func leaves(root *identity) {
	pair("expired", false, root, expired)
	pair("not-yet-valid", false, root, early)
	pair("root-expired", false, ca("root", nil, expired))
	stale := leaf(nil, expired)
	serve("pinned-expired", false, bundle(stale), stale)
	pair("for-clients", false, root, purposes(x509.ExtKeyUsageClientAuth))
	pair("for-anything", true, root, purposes(x509.ExtKeyUsageAny))
	pair("without-purpose", true, root, purposes(), usage(0))
	pair("odd-usage", true, root, usage(x509.KeyUsageCRLSign))
	pair("root-for-clients", false, ca("root", nil, purposes(x509.ExtKeyUsageClientAuth)))
	unknown := asn1.ObjectIdentifier{1, 2, 3, 4}
	pair("unknown-extension", true, root, extension(unknown, false, 5, 0))
	pair("critical-extension", false, root, extension(unknown, true, 5, 0))
	pair("root-critical-extension", false, ca("root", nil, extension(unknown, true, 5, 0)))
	rsaRoot := ca("root", nil, withRSA)
	pair("rsa-pss", true, rsaRoot, signedWith(x509.SHA384WithRSAPSS))
	pair("rsa-sha512", true, rsaRoot, signedWith(x509.SHA512WithRSA))
	pair("sha1", false, rsaRoot, signedWith(x509.SHA1WithRSA))
	pair("root-sha1", true, ca("root", nil, withRSA, signedWith(x509.SHA1WithRSA)))
	pair("rsa-1024", true, ca("root", nil, key(must(rsa.GenerateKey(rand.Reader, 1024)))))
	pair("p521", true, ca("root", nil, key(must(ecdsa.GenerateKey(elliptic.P521(), rand.Reader)))))
}

func names(root *identity) {
	dns := func(list ...string) option { return func(c *identity) { c.DNSNames, c.IPAddresses = list, nil } }
	serveAs("localhost", "by-name", true, bundle(root), leaf(root, dns("a.svc", "LocalHost")))
	serveAs("localhost", "other-name", false, bundle(root), leaf(root, dns("a.svc")))
	serveAs("localhost", "common-name-only", false, bundle(root), leaf(root, noNames))
	pair("address-as-name", false, root, dns("127.0.0.1"))
	pair("address-as-common-name", false, root, noNames, named("127.0.0.1"))
	_, loopback, _ := net.ParseCIDR("127.0.0.0/8")
	_, private, _ := net.ParseCIDR("10.0.0.0/8")
	domains := func(list ...string) option { return func(c *identity) { c.PermittedDNSDomains = list } }
	pair("domain-permitted", true, ca("root", nil, domains("localhost")), named("example.com"))
	pair("domain-not-permitted", false, ca("root", nil, domains("host")))
	pair("only-subdomains-permitted", false, ca("root", nil, domains(".localhost")))
	chain("domain-excluded", false, root, func(c *identity) { c.ExcludedDNSDomains = []string{"localhost"} })
	chain("range-permitted", true, root, func(c *identity) { c.PermittedIPRanges = []*net.IPNet{private, loopback} })
	chain("range-not-permitted", false, root, func(c *identity) { c.PermittedIPRanges = []*net.IPNet{private} })
	chain("range-excluded", false, ca("root", nil, func(c *identity) { c.ExcludedIPRanges = []*net.IPNet{loopback} }))
	mail := ca("root", nil, func(c *identity) {
		c.PermittedEmailAddresses, c.PermittedURIDomains = []string{"example.com"}, []string{"example.com"}
	})
	for host, trusted := range map[string]bool{"example.com": true, "example.org": false} {
		pair("mail-"+host, trusted, mail, func(c *identity) { c.EmailAddresses = []string{"a@" + host} })
		pair("uri-"+host, trusted, mail, func(c *identity) { c.URIs = []*url.URL{{Scheme: "spiffe", Host: host}} })
	}
}

func main() {
	root := ca("root", nil)
	issuers(root)
	chains(root)
	leaves(root)
	names(root)
	must(0, os.WriteFile("shapes.json", must(json.Marshal(shapes)), 0o600))
	fmt.Println("ready")
	select {}
}
