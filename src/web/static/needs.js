// Runs first. Where a browser forbids site data, the other modules fail while they load, and the page would be blank.

try {
  localStorage.getItem("");
  sessionStorage.getItem("");
} catch (error) {
  document.getElementById("app").textContent = "Gaggle needs cookies and site data. Allow them for this site, then reload the page.";
  throw error;
}
