# The least that the chart needs.
image: reprise:0.5.0
insecure: true
spread: none
